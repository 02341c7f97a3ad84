"""Clusters of CloudNativePG. They move by PostgreSQL's replication, and never by their data directory (docs/databases.md#cloudnativepg)."""
