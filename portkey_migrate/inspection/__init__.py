"""Reads a cluster: which objects form an app, and its nodes, network and storage. It has no step and no check."""
