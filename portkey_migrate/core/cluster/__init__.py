"""What checks and steps know of any cluster: the context through which they read it, its workloads, and the names in it."""
