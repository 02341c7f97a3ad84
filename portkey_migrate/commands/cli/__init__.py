"""The command line. It parses arguments, asks the operator and prints results."""
