"""The controllers of the simulated clusters. `controller.py` says how one works."""
