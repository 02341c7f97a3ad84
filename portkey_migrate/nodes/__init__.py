"""What checks and steps find out about a machine: its role, its data, and where its Pods can go."""
