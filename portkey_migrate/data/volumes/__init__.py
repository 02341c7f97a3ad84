"""Claims and volumes on both clusters, and the storage under them."""
