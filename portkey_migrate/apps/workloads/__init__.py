"""The workloads of an app: which they are, whether they can run on Talos, and how they are stopped and started."""
