"""What the objects of a cluster say about its volumes, backups and databases. `data` moves them."""
