"""How the data of an app reaches the other cluster, and the checks that no write is lost. `recipe.py` has the order of the steps."""
