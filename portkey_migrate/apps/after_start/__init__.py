"""Apps that need a person after each start, such as a sealed Vault. `moves/after_start/attended_starts.py` asks that person."""
