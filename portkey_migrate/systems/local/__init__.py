"""The operator's machine: its clock, processes, network, files and log."""
