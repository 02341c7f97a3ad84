"""Gives a plan lines of `accept-losses`."""

from dataclasses import replace

from portkey_migrate.core.model.findings import NEWEST_EDITION, Acceptance


def accepting(plan, *lines):
    """The plan as `migrate init` would write it today, with only these lines. A line may have its dash."""
    return replace(plan, edition=NEWEST_EDITION, acceptances=tuple(Acceptance.parse(line.removeprefix("- ")) for line in lines))
