"""What `migrate finish` finds and says. `recipes/finish.py` has its steps."""
