"""Reads the routes, addresses and NetworkPolicies of an app. `traffic` acts on them."""
