"""The parts of a screen, and how they are drawn in each format."""
