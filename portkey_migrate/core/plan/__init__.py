"""Reads and checks the plan in `phases/`. It connects to no cluster and writes nothing.

The caller passes the names of methods, tasks, checks and states that a plan may use, because this package must not import their registries.
pydantic is imported only when a plan is validated, because shell completion also uses this package.
"""
