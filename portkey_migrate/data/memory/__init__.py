"""Keys that Redis or Valkey has only in its memory, or in files that end with its Pod."""
