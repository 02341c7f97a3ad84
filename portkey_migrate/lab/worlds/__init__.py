"""The simulated worlds, one YAML file each. `catalog.py` reads them, and `builder.py` turns one into a simulation."""
