"""What lets another computer continue a migration from a copy of the journal (docs/trouble/recovery.md)."""
