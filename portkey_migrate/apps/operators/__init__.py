"""Gives an operator that `migrate` does not know what it had on K3s: its generated Secrets, and the `status` of its resources."""
