"""What only the apps that an earlier release has prepared or moved need (CHANGELOG.md)."""
