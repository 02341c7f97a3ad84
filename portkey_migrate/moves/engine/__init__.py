"""Runs transitions: `transitions.py` chooses them, and `transition_runner.py` records and sends their changes."""
