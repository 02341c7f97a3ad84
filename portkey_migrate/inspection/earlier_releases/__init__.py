"""What only the journals and moves of earlier releases need."""
