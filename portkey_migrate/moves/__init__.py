"""Moves apps, nodes, tasks and phases: `state_machines/` has the legal transitions, `recipes/` their steps, and `engine/` runs them."""
