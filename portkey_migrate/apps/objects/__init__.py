"""The objects of an app that a move copies to Talos, with their namespaces and Secrets."""
