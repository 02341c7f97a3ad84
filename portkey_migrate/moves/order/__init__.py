"""The order of machines and apps: what they need, what is free at each point, and the search for an order that works (docs/reference/plan.md)."""
