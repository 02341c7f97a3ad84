"""What `migrate init` and `--replan` propose. It changes nothing. `home.py` collects what is known, and `files/files.py` writes the plan."""
