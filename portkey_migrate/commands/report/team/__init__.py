"""What the team and the users of the apps are told."""
