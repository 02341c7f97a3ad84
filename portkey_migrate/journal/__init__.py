"""The journal: an SQLite file that records every move. One process writes, others may read.

Only this package imports `sqlmodel`, and only it writes to `state/`, except for log.jsonl. Importing SQLModel takes a second, so `migrate status`
needs only `read.py`.
"""
