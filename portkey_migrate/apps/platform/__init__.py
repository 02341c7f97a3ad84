"""What each cluster has of its own: its identity, its GitOps engine, its ingress controller and the components that are installed on it."""
