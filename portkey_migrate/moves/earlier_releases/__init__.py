"""What only the moves that earlier releases have begun need."""
