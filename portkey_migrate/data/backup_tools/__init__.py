"""What VolSync, Longhorn and Velero have saved of each claim. `coverage.py` is the interface, and `tools.py` lists who implements it."""
