"""What an operator types and sees. `cli/verbs/` has one file for each command."""
