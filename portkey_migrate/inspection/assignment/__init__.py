"""Gives each object of K3s exactly one place, such as an app or the platform. Other packages ask `reading.py`."""
