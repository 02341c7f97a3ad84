"""The built-in tasks, and those that the operator defines."""
