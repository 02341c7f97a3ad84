"""The machines that get Talos, and the cluster that they form."""
