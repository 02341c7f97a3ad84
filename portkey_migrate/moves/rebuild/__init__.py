"""How an empty cluster gets what Talos has now, without `migrate`. It is found from Talos and the plan, so K3s may have ended."""
