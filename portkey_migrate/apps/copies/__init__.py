"""The copy of one object on Talos, and the record of what was copied."""
