"""Copies the volumes of an app to the other cluster, for volumes that only one cluster can use."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar

from portkey_migrate.apps.pod_problems import explain
from portkey_migrate.cluster.context import RETRY_AFTER, Context
from portkey_migrate.cluster.names import FENCE, MADE_BY_FIELD
from portkey_migrate.errors import Blocked
from portkey_migrate.model import Change, Fields, Observation, Ref, Side, flatten, value_at
from portkey_migrate.model.results import LEFTOVER, CheckResult, block, not_yet, ok
from portkey_migrate.steps import Step
from portkey_migrate.steps.volume import MakeClaim
from portkey_migrate.text.durations import duration
from portkey_migrate.volumes.copies import AGAIN, HAS_EARLIER_FENCE, HELPERS, LAST, RECEIVER, RESTORE, SENDER, Pass
from portkey_migrate.volumes.helper_pods import PATIENCE
from portkey_migrate.volumes.volume_place import may_be_anywhere, node_of_app, place_of_app

_PAUSE = 2.0  # seconds between two looks at the progress
_MIB = 1024 * 1024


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
    copy: str  # first, again, last or restore
    qualified: bool = False  # as in `Volume`

    @property
    def label(self) -> str:
        return f"{self.namespace}/{self.claim}" if self.qualified else self.claim

    @property
    def name(self) -> str:
        return f"copy-{self.copy}:{self.sender}/{self.label}"

    @property
    def effect(self) -> str:
        return f"copies:{self._pass.receiver}" if self.copy == LAST else ""

    @property
    def copies_back(self) -> bool:
        return self.sender == "target"

    @property
    def _pass(self) -> Pass:
        return Pass(self.namespace, self.claim, self.sender, self.copy)

    def ref(self, context: Context) -> Ref:
        return self._pass.ref

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        helpers = [(verb, ref) for ref in self._pass.helpers() for verb in ("get", "create", "delete")]
        verb = "get" if context.inventory is not None and context.inventory.own_name else "patch"  # `scope_earlier_fence`
        return [*helpers, *((verb, Ref(side, "ResourceQuota", self.namespace, FENCE)) for side in ("source", "target"))]

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {MADE_BY_FIELD: context.key}

    def sent_only(self, context: Context) -> Fields:
        """By side, what decides on which node the Pod of the copy runs, and the options of the sender."""
        source = node_of_app(context, "source", self.namespace, self.claim) or self._earlier_node(context)
        if self.copy == RESTORE:
            return {"source": source}
        target = node_of_app(context, "target", self.namespace, self.claim) or place_of_app(context, "target", self.namespace, self.claim)
        return {"source": source, "target": target, "options": self._options(context)}

    def _options(self, context: Context) -> list[str]:
        """A copy keeps what it replaces, unless the receiver only has an earlier copy."""
        if not self.copies_back:
            has_own_files = context.target_has_writes() or (context.inventory is not None and context.inventory.installed)
            return [*(["--mark", context.key] if self.copy == LAST else []), *(["--keep", context.key] if has_own_files else [])]
        filled = context.changes.get(f"copy-{LAST}:source/{self.label}")
        options = [*filled.sent_only.get("options", ())] if filled is not None else []
        mark = options[options.index("--mark") + 1] if "--mark" in options else ""
        # Without a pass before the downtime, no checksums are known, and reading all files would take as long as the first copy.
        is_only_pass = self.copy == LAST and f"copy-{AGAIN}:target/{self.label}" not in context.changes
        return ["--keep", context.key, f"--expect={mark}", *(["--since-mark"] if is_only_pass else [])]

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        """An app can write from its start, before any user reaches it: for example a worker that fetches mail."""
        has_started = any(name.startswith(("scale-up:target/", "unsuspend:target/", "keep-off:target/")) for name in recorded_changes)
        return self.copies_back and self.copy == LAST and has_started

    def replacement(self) -> list[Step]:
        """For a copy back that was begun and is given up: the steps that return the volume of K3s to its own files, without Talos."""
        receivers = [EndReceiver(self.namespace, self.claim, self.sender, copy, self.qualified) for copy in (AGAIN, LAST)]
        return [
            *receivers,
            CopyVolume(self.namespace, self.claim, "source", RESTORE, self.qualified),
            EndCopy(self.namespace, self.claim, "source", RESTORE, self.qualified),
        ]

    def _earlier_node(self, context: Context) -> Fields:
        """The node on which the app has run on K3s. A volume that can be attached to any node must not wait for one that may have left K3s."""
        earlier = context.changes.get(f"copy-again:source/{self.label}")
        return {} if earlier is None or may_be_anywhere(context, self.namespace, self.claim) else earlier.sent_only.get("source", {})

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        """Only on the side that sends, so that the app can start there while the other cluster does not answer. `EndCopy` does the rest."""
        return (self._pass.removal(SENDER),)

    def manual_change(self, recorded_changes: Mapping[str, Change]) -> Change | None:
        has_quota = any((change.ref.kind, change.ref.name) == ("ResourceQuota", FENCE) for change in recorded_changes.values())
        earlier = {HAS_EARLIER_FENCE: True} if has_quota else {}
        return Change(self._pass.ref, None, {MADE_BY_FIELD: "by-hand"}, earlier) if self.copy == LAST else None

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
            return block(self._explained(problem, confirm, change, context) if (confirm := seen.object["status"].get("confirm")) else problem)
        line = context.ask("copies", "progress", of=self._pass)
        if seen.object["status"]["phase"] == "Pending" and self.is_missing(context):
            return block(f"claim {self.namespace}/{self.claim} was deleted on the {self.sender}")
        if seen.object["status"]["phase"] != "Succeeded":
            progress = ", ".join(_figures(line)) if "bytes_total" in line else self._start_of(line, context)
            return not_yet(progress, None, "the files to arrive", **{RETRY_AFTER: _PAUSE})
        return self._result(line)

    def _result(self, line: Mapping[str, Any]) -> CheckResult:
        """`line`: the last one of a Pod that has ended."""
        if self.copy == LAST and line.get("phase") == "done" and not line.get("sha256"):
            return block("the Pod has ended without a comparison of all files")
        if kept := line.get("kept"):
            return ok(self._where_kept(kept), sha256=line.get("sha256") or "", **{LEFTOVER: kept["folder"]})
        if self.copy == RESTORE:
            return ok("the volume has its own files again")
        return ok(f"{line.get('entries', 0)} files and folders, {_mib(line.get('bytes', 0))}", sha256=line.get("sha256") or "")

    def is_missing(self, context: Context) -> bool:
        """Whether the claim of the sender is gone, or is being deleted: then no new Pod can mount it."""
        claim = context.get(Ref(self.sender, "PersistentVolumeClaim", self.namespace, self.claim))
        return claim.object is None or claim.deleting

    def _where_kept(self, kept: Mapping[str, Any]) -> str:
        files = f"{kept['files']} file{'s' if kept['files'] != 1 else ''}, {_mib(kept['bytes'])}"
        what = "had arrived from Talos" if self.copy == RESTORE else "the copy has replaced or deleted"
        cluster = "K3s" if self.copies_back or self.copy == RESTORE else "Talos"
        return f"What {what} ({files}) is kept in the folder {kept['folder']} of claim {self.namespace}/{self.claim} on {cluster}"

    def _start_of(self, line: Mapping[str, Any], context: Context) -> str:
        """Why no files arrive yet."""
        pods = [(ref, context.get(ref).object) for ref in map(self._pass.pod, self._pass.sides())]
        problems = [f"on the {ref.system}: {why}" for ref, pod in pods if pod is not None and (why := explain(context, ref, [pod])[0])]
        return "; ".join([line.get("warning") or "the Pods are starting", *problems])

    def _explained(self, problem: str, confirm: str, change: Change, context: Context) -> str:
        """The volume can be a new one, and the files on the other side the last copy. `confirm`: the annotation that says otherwise."""
        if self.sender == "source":
            return f"{problem}. If this is correct, roll back to `planned`, which deletes the copy on Talos, and begin again"
        kubectl, key = context.ask(self.sender, "kubectl")["begins"], (change.after or {})[MADE_BY_FIELD]
        command = f"{kubectl} -n {self.namespace} annotate --overwrite pvc {self.claim} {confirm}={key}"
        return f"{problem}. If the volume on Talos is as it should be, confirm it: {command}"


@dataclass(frozen=True)
class EndCopy(Step):
    """Deletes what a pass has created in both clusters, apart from the files."""

    kind: ClassVar[str] = "end-copy"
    verbs: ClassVar[tuple[str, ...]] = ()
    namespace: str
    claim: str
    sender: Side
    copy: str
    qualified: bool = False  # as in `Volume`

    @property
    def label(self) -> str:
        return f"{self.namespace}/{self.claim}" if self.qualified else self.claim

    @property
    def name(self) -> str:
        return f"end-copy-{self.copy}:{self.sender}/{self.label}"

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
        """After a pass that was interrupted, or that the rollback itself makes."""
        copy = CopyVolume(self.namespace, self.claim, self.sender, self.copy, self.qualified)
        return copy.name in recorded_changes or copy.rolls_back(recorded_changes)

    def manual_change(self, recorded_changes: Mapping[str, Change]) -> Change | None:
        return self._removal if self.rolls_back(recorded_changes) else None

    def verify(self, change: Change, context: Context) -> CheckResult:
        """A Pod that receives files can still write until it is gone."""
        if on := context.ask("copies", "pods", of=Pass.of(change.ref), kind=change.ref.kind)["on"]:
            return not_yet(f"its Pod on the {' and the '.join(on)} has not ended", Ref(on[0], "Pod", self.namespace, ""), "Pods to end")
        return ok("its Pods have ended")


@dataclass(frozen=True)
class EndReceiver(EndCopy):
    """Deletes what a pass has created on the side that receives, while the other cluster may not answer."""

    kind: ClassVar[str] = "end-receiver"

    @property
    def name(self) -> str:
        return f"end-receiver-{self.copy}:{self.sender}/{self.label}"

    @property
    def _removal(self) -> Change:
        return Pass(self.namespace, self.claim, self.sender, self.copy).removal(RECEIVER)


@dataclass(frozen=True)
class MakeEmptyClaim(MakeClaim):
    """Creates a claim like that on the source, with the class and size that the plan names. Its first Pod gives it a volume."""

    kind: ClassVar[str] = "empty-claim"

    def desired(self, observed: Observation, context: Context) -> Fields:
        ref = self.ref(context)
        if observed.object is not None and not value_at(observed.object, MADE_BY_FIELD):
            raise Blocked(
                f"claim {ref.namespace}/{ref.name} exists on Talos, and the copy would replace its files",
                why="`migrate` has not created it. Save what you need from it, then delete it",
            )
        original = context.get(Ref("source", ref.kind, ref.namespace, ref.name)).object
        if original is None:
            raise Blocked(f"claim {ref.namespace}/{ref.name} is not on the source", check="claim-is-bound")
        spec = {key: value for key, value in original["spec"].items() if key not in ("volumeName", "selector", "dataSource", "dataSourceRef")}
        copied = context.inventory.copied if context.inventory is not None else ()
        volume = next(volume for volume in copied if (volume.namespace, volume.claim) == (ref.namespace, ref.name))
        classes = sorted(found["metadata"]["name"] for found in context.list("target", "StorageClass"))
        if volume.target_class and volume.target_class not in classes:
            what = f"the plan names the StorageClass {volume.target_class} for claim {ref.namespace}/{ref.name}, which Talos does not have"
            raise Blocked(what, why=f"Talos has: {', '.join(classes) or 'none'}")
        if volume.target_class:
            spec["storageClassName"] = volume.target_class
        elif volume.folder or spec.get("storageClassName") not in classes:
            spec.pop("storageClassName", None)  # the default class of the target
        if volume.target_size:
            spec["resources"] = {"requests": {"storage": volume.target_size}}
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
        yield f"{duration(int(line['seconds_left']))} left"


def _mib(number: int) -> str:
    return f"{number / _MIB:.1f} MiB"
