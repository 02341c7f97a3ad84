"""What only the journals of earlier releases need: their conversion to today's format (docs/reference/upgrading.md)."""
