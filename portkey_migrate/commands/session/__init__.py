"""Connects the plan, the journal, the systems and the engine for one command, and does the work of the larger commands."""
