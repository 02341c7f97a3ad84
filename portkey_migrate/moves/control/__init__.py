"""Chooses the triggers that a command fires: `transitions.py` for one subject, and `phases.py` for the whole plan."""
