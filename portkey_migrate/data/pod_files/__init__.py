"""Files that end with their Pod, because no persistent volume has them: what a container has written, and whether that is data."""
