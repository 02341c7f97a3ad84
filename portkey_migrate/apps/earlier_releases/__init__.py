"""What only the apps that an earlier release has prepared need (docs/reference/upgrading.md)."""
