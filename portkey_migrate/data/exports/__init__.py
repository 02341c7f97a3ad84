"""Exports to a restic repository, for a home in which everything moves at once."""
