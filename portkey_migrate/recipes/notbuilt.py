"""Names that a plan may use although this version cannot do them yet. `migrate` shows them as `not built` and refuses to run them.

A name that exists in a registry is built, even if it is still listed here.
"""

from __future__ import annotations

from portkey_migrate import aliases

# ruff: noqa: SIM905 (one text is easier to read than a dozen quoted names)

NOT_BUILT_METHODS: frozenset[str] = frozenset()

NOT_BUILT_PRODUCTS: frozenset[str] = frozenset()

NOT_BUILT_TASKS: frozenset[str] = aliases.TASKS_WITHOUT_COMMANDS

NOT_BUILT_CHECKS = frozenset(
    """
    addresses-have-one-owner applicationsets-tolerate-a-pause claims-are-never-pruned images-are-by-digest k3s-etcd-has-1-of-1 k3s-etcd-has-2-of-2
    retain-is-rendered source-is-frozen storage-carries-a-write talos-etcd-has-3-of-3 talos-nodes-are-ready target-follows-an-allow-list
    target-repository-is-its-own
    """.split()
)
