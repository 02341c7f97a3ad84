"""When a trial runs, and what follows from its verdict. `moves/trial/` has its steps."""
