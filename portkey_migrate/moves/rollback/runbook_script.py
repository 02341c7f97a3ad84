"""The shell script of a rollback runbook: the checks that protect data, and the copy back.

`runbook_script.sh` is the same for all apps. The lines before it name the clusters, and the Pods and claims of one app.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import cast

from portkey_migrate.core.cluster.names import COPY_LABEL, RELAY_LABEL
from portkey_migrate.core.cluster.workloads import OWNERS, REPLICA_LABEL, WORKLOADS, is_stateful_set
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.model import AppInventory, Change, Member, Volume
from portkey_migrate.core.ports import System
from portkey_migrate.core.text import shell_line
from portkey_migrate.data.copy.steps import CopyVolume
from portkey_migrate.data.copy.volume_copy.tree import FILLED, KEPT
lazy from portkey_migrate.systems.kube.api import Kube

TARGET_IS_QUIET = "target-is-quiet"
SOURCE_IS_QUIET = "source-is-quiet"
FILES_ARE_COPIED_BACK = "files-are-copied-back"
#: The checks of `migrate` that the script has too, under their ids.
CHECKS = (
    TARGET_IS_QUIET,
    "target-node-is-responsive",
    "source-pods-have-ended",
    "statefulsets-keep-their-claims",
    "claims-have-their-volumes",
    "volume-is-in-use",
    "target-claim-leaves-its-volume",
)
_FUNCTIONS = {"source": "k3s", "target": "talos"}


@dataclass(frozen=True)
class Script:
    """The script for one app."""

    file: str
    inventory: AppInventory
    copies: Sequence[CopyVolume]  # the last pass of each copy back
    recorded_changes: Mapping[str, Change]

    def call(self, *arguments: str) -> list[str]:
        return ["sh", self.file, *arguments]

    def copy_back(self, step: CopyVolume) -> list[str]:
        return self.call("copy-back", *self._of_copy(step))

    def lines(self, systems: Mapping[str, System]) -> Iterator[str]:
        for side, function in _FUNCTIONS.items():
            yield f"{function}() {{ {_call_of_kubectl(systems.get(side))}; }}"
        yield f"NO_HELPERS='!{RELAY_LABEL},!{COPY_LABEL},!{REPLICA_LABEL}'"
        yield f"FILLED={FILLED}"
        yield f"KEPT={KEPT}"
        inventory = self.inventory
        stateful_sets = (member for member in inventory.members if is_stateful_set(member.kind))
        yield from _loop("each_namespace", ([namespace, self._pods_in(namespace)] for namespace in inventory.namespaces))
        yield from _loop("each_stateful_set", ([member.namespace, f"{member.kind.lower()}/{member.name}"] for member in stateful_sets))
        yield from _loop("each_claim", map(_of_volume, inventory.volumes))
        yield from _loop("each_retained_claim", (_of_volume(volume) for volume in inventory.volumes if not volume.folder))
        yield from _loop("each_reused_claim", map(_of_volume, inventory.reused))
        yield from _loop("each_copy", map(self._of_copy, self.copies))
        yield from _common_lines()

    def _of_copy(self, step: CopyVolume) -> list[str]:
        """The mark `unknown` fits no volume, so the operator has to confirm one that an earlier release has filled without a mark."""
        return [step.namespace, step.claim, step.pod_by_hand, step.expected_mark(self.recorded_changes) or "unknown"]

    def _pods_in(self, namespace: str) -> str:
        """A pattern for the lines of the script's template `POD`. As `app_pods`, it finds the Pods of the members, and any that mounts a claim."""
        claims = (volume.claim for volume in self.inventory.volumes if f"{namespace}/{volume.claim}" in self.inventory.own_claims)
        patterns = [f"claim/{_literal(claim)}" for claim in claims]
        for member in self.inventory.members:
            if member.namespace == namespace:
                patterns += _pods_of(member)
        return f" ({'|'.join(patterns)}) "


def _call_of_kubectl(cluster: System | None) -> str:
    if cluster is not None:
        with suppress(Unreachable):  # K3s has ended
            return f'{shell_line(cast("Kube", cluster).kubectl())} "$@"'
    return 'fail "That cluster did not exist when this runbook was written."'


def _pods_of(member: Member) -> Iterator[str]:
    for owner in (f"{member.kind.partition('.')[0]}/{member.name}", *member.created):
        kind, _, name = _literal(owner).partition("/")
        yield {"Deployment": f"ReplicaSet/{name}-[^- ]+", "CronJob": f"Job/{name}-[0-9]+"}.get(kind, f"{kind}/{name}")
    if member.pod_labels and member.kind in WORKLOADS and member.kind not in OWNERS:
        labels = "( .*)? ".join(_literal(f"{key}={value}") for key, value in sorted(member.pod_labels.items()))
        yield f"Job/.* {labels}" if member.kind == "CronJob" else labels


def _literal(name: str) -> str:
    """The dot is the only character of a name or a label that has a meaning in a pattern."""
    return name.replace(".", "[.]")


def _of_volume(volume: Volume) -> list[str]:
    return [volume.namespace, volume.claim, volume.volume]


def _loop(name: str, entries: Iterable[Sequence[str]]) -> list[str]:
    """A shell function that runs a command once for each entry, with the words of the entry as further arguments."""
    calls = [f'  "$@" {shell_line(entry)}' for entry in entries]
    return [f"{name}() {{", *calls, "}"] if calls else [f"{name}() {{ :; }}"]


@cache
def _common_lines() -> Sequence[str]:
    return Path(__file__).with_suffix(".sh").read_text(encoding="utf-8").splitlines()
