"""What a command shows while it moves something."""
