"""Things that can be wrong in the lab, one file for a subject. `scenario.py` says how to declare one, and `catalog.py` lists the files."""
