"""Which parts of an object its owner has written, and which its cluster has added."""
