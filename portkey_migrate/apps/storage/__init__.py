"""What the assignment and the steps for objects need to know about volumes, backups and databases. `data` moves them."""
