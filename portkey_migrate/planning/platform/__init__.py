"""The tasks that give Talos the platform of K3s: charts, their values, and the objects beside them."""
