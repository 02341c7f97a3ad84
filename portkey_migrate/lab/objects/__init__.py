"""The objects of the simulated clusters: their kinds, and the store that holds them."""
