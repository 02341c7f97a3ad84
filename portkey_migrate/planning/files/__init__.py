"""The text of a plan: its entries, its phases, and the files in `talos/`."""
