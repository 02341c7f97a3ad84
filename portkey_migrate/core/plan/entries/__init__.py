"""Pydantic models of the files in `phases/`. `docs/plan.schema.json` is generated from them.

A key gets a field only when it has an effect. Until then it is an unknown key, so that nobody relies on it.
"""
