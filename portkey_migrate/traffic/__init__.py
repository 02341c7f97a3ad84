"""How users and callers reach an app on either cluster (docs/reference/traffic.md). `recipe.py` has the order of the steps."""
