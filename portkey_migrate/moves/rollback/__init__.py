"""What a rollback undoes, what it asks first, and what it can go without."""
