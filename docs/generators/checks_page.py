"""Prints docs/reference/checks.md from the registry. `make docs` updates the file."""

from __future__ import annotations

import re
import sys

from portkey_migrate.core.checks import NO_DATA, SAME_VOLUME, WITH_DATA, CheckDefinition
from portkey_migrate.core.model.losses import LOSSES
from portkey_migrate.moves.registry import CHECKS

_HEAD = """# The checks

Generated from the checks by `make docs`. Do not edit this page.

A check is a condition that must be true. `migrate` runs it before a transition, as an *entry check*, or at a fixed place inside a transition.
[The state machines](state-machines.md) show the entry checks of each transition.

A check that fails ends the transition. `migrate preflight app NAME` runs the checks of an app's next transition and changes nothing.

Each check has a case in which it must fail: a test on real programs (`make e2e`), or a scenario in the lab
(`migrate rehearse app NAME --scenario SCENARIO`). The case begins *before*
`prepared`, *between* `prepared` and the outage, or has an effect only while the app is *moving*.

| check | condition | only for | if it fails | case | when | reads | sources |
|---|---|---|---|---|---|---|---|
"""


def linked(facts: str) -> str:
    """Replaces `facts/ceph#two-writers` with a link whose text is `two writers`."""
    return re.sub(r"facts/([a-z0-9-]+)#([a-z0-9-]+)", lambda fact: f"[{fact[2].replace('-', ' ')}](../facts/{fact[1]}.md#{fact[2]})", facts)


def _link_to_test(file: str) -> str:
    """`file`: relative to tests/e2e."""
    return f"[in a test](../../tests/{file.removeprefix('../')})" if file.startswith("../") else f"[on real programs](../../tests/e2e/{file})"


def row(check: CheckDefinition) -> str:
    """The row of one check."""
    data = {NO_DATA: "apps without data", SAME_VOLUME: "apps on the same volume", WITH_DATA: "apps with data"}.get(check.data, "")
    only_for = (data, f"clusters with {check.product}" if check.product else "", "tasks" if check.for_tasks else "")
    cells = (
        f"`{check.id}`",
        check.summary,
        ", ".join(filter(None, only_for)),
        "; ".join(["blocks" if check.blocks else "warns", *(f"[loss](plan.md#known-losses) `{name}`" for name in check.losses)]),
        f"`{check.scenario}`" if check.scenario else _link_to_test(check.real_case.partition("::")[0]),
        check.when,
        ", ".join(check.reads),
        linked(check.sources),
    )
    return "| " + " | ".join(cell.replace("|", "\\|") for cell in cells) + " |"


def page() -> str:
    checks = "".join(f"{row(check)}\n" for check in CHECKS.values())
    losses = "".join(f"| `{name}` | {meaning} |\n" for name, meaning in LOSSES.items())
    return f"{_HEAD}{checks}\n## Known losses\n\n| in [`accept-losses`](plan.md#known-losses) | what ends |\n|---|---|\n{losses}"


if __name__ == "__main__":
    sys.stdout.write(page())
