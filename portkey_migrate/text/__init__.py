"""Text for people and for shells: durations, plurals, quoting and YAML. It imports nothing else of this project."""
