"""The commands of operators, as the lab runs them. `catalog.py` lists them."""
