"""What the rows of the journal say about a move: its items, the recipe and the rows of its rollback, and its copies back."""
