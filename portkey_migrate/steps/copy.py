"""Copies the volumes of an app to the other cluster, for volumes that only one cluster can use."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar

from portkey_migrate.errors import Blocked
from portkey_migrate.model import Change, Fields, Observation, Ref, Side, flatten, value_at
from portkey_migrate.results import CheckResult, block, not_yet, ok
from portkey_migrate.steps import Step
from portkey_migrate.steps.volume import MakeClaim
from portkey_migrate.systems.context import RETRY_AFTER, Context
from portkey_migrate.systems.copies import HELPERS, LAST, MAY_BE_EMPTY, SENDER, Pass
from portkey_migrate.systems.helper_pods import PATIENCE
from portkey_migrate.systems.names import FENCE, MADE_BY_FIELD
from portkey_migrate.systems.pod_problems import explain
from portkey_migrate.systems.volume_place import may_be_anywhere, node_of_app, place_of_app

_PAUSE = 2.0  # seconds between two looks at the progress
_MINUTE, _MIB = 60, 1024 * 1024


@dataclass(frozen=True)
class CopyVolume(Step):
    """One pass of the copy of a volume. The pass `last` is made while the app is stopped, and ends when both volumes have the same files."""

    kind: ClassVar[str] = "copy"
    verbs: ClassVar[tuple[str, ...]] = ()
    timeout: ClassVar[float] = 86_400.0
    send_timeout: ClassVar[float] = PATIENCE
    namespace: str
    claim: str
    sender: Side
    copy: str  # first, again or last

    @property
    def name(self) -> str:
        return f"copy-{self.copy}:{self.sender}/{self.claim}"

    @property
    def effect(self) -> str:
        return f"copies:{self._pass.receiver}" if self.copy == LAST else ""

    @property
    def _pass(self) -> Pass:
        return Pass(self.namespace, self.claim, self.sender, self.copy)

    def ref(self, context: Context) -> Ref:
        return self._pass.ref

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        helpers = [(verb, ref) for ref in self._pass.helpers() for verb in ("get", "create", "delete")]
        return [*helpers, *(("patch", Ref(side, "ResourceQuota", self.namespace, FENCE)) for side in ("source", "target"))]

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {MADE_BY_FIELD: context.key}

    def sent_only(self, context: Context) -> Fields:
        """By side, what decides on which node the Pod of the copy runs."""
        return {
            "source": node_of_app(context, "source", self.namespace, self.claim) or self._earlier_node(context),
            "target": node_of_app(context, "target", self.namespace, self.claim) or place_of_app(context, "target", self.namespace, self.claim),
        }

    def _earlier_node(self, context: Context) -> Fields:
        """The node on which the app has run on K3s. A volume that can be attached to any node must not wait for one that may have left K3s."""
        earlier = context.changes.get(f"copy-again:source/{self.claim}")
        return {} if earlier is None or may_be_anywhere(context, self.namespace, self.claim) else earlier.sent_only.get("source", {})

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        """Only on the side that sends, so that the app can start there while the other cluster does not answer. `EndCopy` does the rest."""
        return (self._pass.removal(SENDER),)

    def manual_change(self, recorded_changes: Mapping[str, Change]) -> Change | None:
        return Change(self._pass.ref, None, {MADE_BY_FIELD: "by-hand"}) if self.copy == LAST else None

    def observe(self, ref: Ref, context: Context, *, attempted: bool) -> Observation:
        """A pass that has failed counts as missing, so that a repeated command starts it again."""
        seen = super().observe(ref, context, attempted=attempted)
        return Observation(None) if value_at(seen.object, "status.problem") else seen

    def verify(self, change: Change, context: Context) -> CheckResult:
        if change.after is None:
            return super().verify(change, context)
        seen = context.get(change.ref)
        if seen.object is None or change.compare(seen) != "after":
            return block(f"its Pod on the {self.sender} was deleted")
        if problem := seen.object["status"]["problem"]:
            return block(self._explained(problem, change, context) if seen.object["status"].get("empty") else problem)
        line = context.ask("copies", "progress", of=self._pass)
        if seen.object["status"]["phase"] != "Succeeded":
            progress = ", ".join(_figures(line)) if "bytes_total" in line else self._start_of(line, context)
            return not_yet(progress, None, "the files to arrive", **{RETRY_AFTER: _PAUSE})
        if self.copy == LAST and line.get("phase") == "done" and not line.get("sha256"):
            return block("the Pod has ended without a comparison of all files")
        return ok(f"{line.get('entries', 0)} files and folders, {_mib(line.get('bytes', 0))}", sha256=line.get("sha256") or "")

    def _start_of(self, line: Mapping[str, Any], context: Context) -> str:
        """Why no files arrive yet."""
        pods = [(ref, context.get(ref).object) for ref in map(self._pass.pod, self._pass.sides())]
        problems = [f"on the {ref.system}: {why}" for ref, pod in pods if pod is not None and (why := explain(context, ref, [pod])[0])]
        return "; ".join([line.get("warning") or "the Pods are starting", *problems])

    def _explained(self, problem: str, change: Change, context: Context) -> str:
        """An empty volume can also be a new one, and the files on the other side the last copy."""
        if self.sender == "source":
            return f"{problem}. If this is correct, roll back to `planned`, which deletes the copy on Talos, and begin again"
        kubectl, key = context.ask(self.sender, "kubectl")["begins"], (change.after or {})[MADE_BY_FIELD]
        command = f"{kubectl} -n {self.namespace} annotate --overwrite pvc {self.claim} {MAY_BE_EMPTY}={key}"
        return f"{problem}. If the volume is meant to be empty, confirm it: {command}"


@dataclass(frozen=True)
class EndCopy(Step):
    """Deletes what a pass has created in both clusters, apart from the files."""

    kind: ClassVar[str] = "end-copy"
    verbs: ClassVar[tuple[str, ...]] = ()
    namespace: str
    claim: str
    sender: Side
    copy: str

    @property
    def name(self) -> str:
        return f"end-copy-{self.copy}:{self.sender}/{self.claim}"

    @property
    def _removal(self) -> Change:
        return Pass(self.namespace, self.claim, self.sender, self.copy).removal(HELPERS)

    def ref(self, context: Context) -> Ref:
        return self._removal.ref

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return None

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        return ()

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        """After a pass that was interrupted."""
        return f"copy-{self.copy}:{self.sender}/{self.claim}" in recorded_changes

    def manual_change(self, recorded_changes: Mapping[str, Change]) -> Change | None:
        return self._removal if self.rolls_back(recorded_changes) else None

    def verify(self, change: Change, context: Context) -> CheckResult:
        """A Pod that receives files can still write until it is gone."""
        if on := context.ask("copies", "pods", of=Pass.of(change.ref))["on"]:
            return not_yet(f"its Pod on the {' and the '.join(on)} has not ended", Ref(on[0], "Pod", self.namespace, ""), "Pods to end")
        return ok("its Pods have ended")


@dataclass(frozen=True)
class MakeEmptyClaim(MakeClaim):
    """Creates a claim of the same size as on the source. It gets a new volume when the first Pod uses it."""

    kind: ClassVar[str] = "empty-claim"

    def desired(self, observed: Observation, context: Context) -> Fields:
        ref = self.ref(context)
        original = context.get(Ref("source", ref.kind, ref.namespace, ref.name)).object
        if original is None:
            raise Blocked(f"claim {ref.namespace}/{self.claim} is not on the source", check="claim-is-bound")
        spec = {key: value for key, value in original["spec"].items() if key not in ("volumeName", "selector", "dataSource", "dataSourceRef")}
        if spec.get("storageClassName") not in {one["metadata"]["name"] for one in context.list("target", "StorageClass")}:
            spec.pop("storageClassName", None)  # the default class of the target
        return {MADE_BY_FIELD: context.key, **flatten(spec, "spec")}

    def verify(self, change: Change, context: Context) -> CheckResult:
        return Step.verify(self, change, context)


def _figures(line: Mapping[str, Any]) -> Iterator[str]:
    """What the program has written, for the operator."""
    yield f"{line['phase']}: {line['files']} of {line['files_total']} files"
    yield f"{_mib(line['bytes'])} of {_mib(line['bytes_total'])}"
    if line.get("rate"):
        yield f"{_mib(line['rate'])}/s"
    if line.get("seconds_left") is not None:
        minutes, seconds = divmod(int(line["seconds_left"]), _MINUTE)
        yield f"{minutes}:{seconds:02d} left"


def _mib(number: int) -> str:
    return f"{number / _MIB:.1f} MiB"
