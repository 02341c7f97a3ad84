"""The task `copy-platform`, which gives Talos the components of K3s as they run, however they were installed."""
