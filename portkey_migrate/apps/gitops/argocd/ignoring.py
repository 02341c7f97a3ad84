"""The lines with which the operator lets an Application leave a field alone. They repeat no key that its manifest has."""

from collections.abc import Iterator, Sequence

from portkey_migrate.apps.gitops.argocd.applications import RESPECT_IGNORED
from portkey_migrate.core.model import value_at
from portkey_migrate.inspection.assignment.objects import Object


def lines_to_ignore(application: Object, rule: Sequence[str]) -> Iterator[str]:
    """`rule`: the lines of an entry of `ignoreDifferences`; there are none if it has that entry. Each comment names a place."""
    if rule and value_at(application, "spec.ignoreDifferences") is None:
        yield from ("# below spec:", "ignoreDifferences:", *rule)
    elif rule:
        yield from further_rule(rule)
    options = value_at(application, "spec.syncPolicy.syncOptions")
    if value_at(application, "spec.syncPolicy") is None:
        yield from ("# below spec:", f"syncPolicy: {{syncOptions: [{RESPECT_IGNORED}]}}")
    elif options is None:
        yield from ("# below spec.syncPolicy:", f"syncOptions: [{RESPECT_IGNORED}]")
    elif RESPECT_IGNORED not in options:
        yield from ("# below spec.syncPolicy.syncOptions:", f"- {RESPECT_IGNORED}")


def further_rule(rule: Sequence[str]) -> Iterator[str]:
    yield from ("# below spec.ignoreDifferences:", *rule)
