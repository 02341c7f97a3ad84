"""Clusters of CloudNativePG. They move by PostgreSQL's replication, and never by their data directory (docs/reference/special-apps.md)."""
