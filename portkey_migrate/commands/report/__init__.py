"""Every screen of `migrate`. Nothing here connects to a cluster."""
