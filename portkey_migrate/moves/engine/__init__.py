"""Runs transitions: `transitions.py` chooses them, `transition_runner.py` runs their rows, and `sender.py` records and sends each change."""
