"""The products that each cluster has in a role, and what the earlier tasks of a plan will provide."""
