"""Programs in containers whose work matters to the lab. `containers.py` lists and runs them."""
