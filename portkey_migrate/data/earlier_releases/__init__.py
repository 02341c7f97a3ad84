"""What only the moves of earlier releases need for their data."""
