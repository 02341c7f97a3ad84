"""How a machine leaves K3s, gets Talos, and can come back. `recipes.py` has the order of the steps."""
