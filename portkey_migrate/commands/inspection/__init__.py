"""Reads a live K3s cluster and proposes a plan for it. It changes nothing. `home.py` collects what is known, and `files.py` writes the plan."""
