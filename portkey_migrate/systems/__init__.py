"""The clients of outside systems, and the settings that say how to reach them."""
