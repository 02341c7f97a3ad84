"""Moves apps, nodes, tasks and phases: `state_machines/` says which transitions are legal, `recipes/` what they do, and `engine/` runs them."""
