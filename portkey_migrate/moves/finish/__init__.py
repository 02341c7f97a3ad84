"""What `migrate finish` finds and removes."""
