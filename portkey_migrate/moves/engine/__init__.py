"""Runs the rows of one transition: `execution.py` begins, `transition_runner.py` takes each row, and `sender.py` records and sends a change."""
