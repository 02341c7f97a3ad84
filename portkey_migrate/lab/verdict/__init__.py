"""Decides from the lab's own records whether a run was correct. `judge.py` collects the results of the audits."""
