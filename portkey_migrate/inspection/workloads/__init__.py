"""What the containers of a workload run, what they need, and why a Pod does not start."""
