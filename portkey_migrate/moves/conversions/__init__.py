"""What follows if the plan of a machine changes, or if another subject fails because of a machine."""
