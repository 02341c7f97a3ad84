"""Reads the nodes under an app: where its Pods fit, which data they keep, and whether they respond. `machines` acts on them."""
