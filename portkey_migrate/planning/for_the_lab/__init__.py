"""The description of a cluster from which the lab builds a rehearsal."""
