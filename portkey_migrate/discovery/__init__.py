"""Reads the objects of a cluster and finds out which of them make up each app."""
