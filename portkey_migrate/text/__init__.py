"""Text for people and for shells: durations, quoting and YAML. It imports nothing else of this project."""
