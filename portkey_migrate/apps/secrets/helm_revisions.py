"""Finds the revisions that `helm upgrade` has written on Talos in an earlier soak. A rollback deletes only those that it has copied."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, replace

from portkey_migrate.apps.secrets.remedies import differing_keys
from portkey_migrate.apps.secrets.steps import is_replaced
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import Ref
from portkey_migrate.core.model.results import CheckResult, block, warn
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.systems.kube.clients import KUBECTL

_REVISION = re.compile(r"Secret/(?P<namespace>[^/]+)/sh\.helm\.release\.v1\.(?P<release>.+)\.v(?P<number>\d+)")


@dataclass(frozen=True, order=True)
class _Revision:
    namespace: str
    release: str
    number: int

    def ref(self, side: str) -> Ref:
        return Ref(side, "Secret", self.namespace, f"sh.helm.release.v1.{self.release}.v{self.number}")


def other_revisions_on_talos(context: Context) -> Iterator[CheckResult]:
    """One result for each release of the app that has any. They block if a revision of K3s cannot be copied because of them."""
    for revisions in _releases(context):
        if not context.exists(Ref("target", "Namespace", "", revisions[0].namespace)):
            continue
        if any(context.migration.other_users(revision.ref("target")) for revision in revisions):
            continue
        differing = [revision for revision in revisions if _differs(revision, context)]
        others = [*differing, *_following(revisions[-1], context)]
        if not others:
            continue
        names = [revision.ref("target").name for revision in others]
        what = f"Talos has revisions of the Helm release {others[0].release} that K3s lacks: {listed([str(revision.number) for revision in others])}"
        fix = Fix("if an earlier move has left them, delete them", KUBECTL.line(context, "target", others[0].namespace, "delete", "secret", *names))
        yield (block if differing else warn)(what, fix, cluster="target")


def _releases(context: Context) -> list[list[_Revision]]:
    """The revisions of each release on K3s, oldest first."""
    matches = filter(None, map(_REVISION.fullmatch, inventory_of(context).objects))
    revisions = sorted(_Revision(match["namespace"], match["release"], int(match["number"])) for match in matches)
    return [*grouped(((revision.namespace, revision.release), revision) for revision in revisions).values()]


def _differs(revision: _Revision, context: Context) -> bool:
    copy = context.get(revision.ref("target")).object
    if copy is None or (original := context.get(revision.ref("source")).object) is None:
        return False
    return bool(differing_keys(original, copy)) and not is_replaced(original, context)


def _following(revision: _Revision, context: Context) -> Iterator[_Revision]:
    while context.exists((revision := replace(revision, number=revision.number + 1)).ref("target")):
        yield revision
