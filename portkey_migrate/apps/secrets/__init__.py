"""How a Secret moves, by who writes it. `writers.py` has the table."""
