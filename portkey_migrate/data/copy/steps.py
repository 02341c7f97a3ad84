"""Copies the volumes of an app to the other cluster, for volumes that only one cluster can use."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, ClassVar

from portkey_migrate.apps.pods.attachments import nodes_for_claim, place_on_k3s, place_on_talos
from portkey_migrate.apps.pods.helper_pods import OWNERS, PATIENCE, is_for_one_pod, may_be_anywhere, node_of_app
from portkey_migrate.apps.pods.helper_starts import pending_pod
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import FENCE, MADE_BY_FIELD
from portkey_migrate.core.cluster.own_pods import COPY_IMAGE, helper_image
from portkey_migrate.core.errors import SendRefused
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import CLUSTERS, Change, Fields, Observation, Ref, Side, kept_files, value_at
from portkey_migrate.core.model.kept_files import FinishedPass, finished_pass
from portkey_migrate.core.model.results import (
    CheckResult,
    Marks,
    block,
    not_yet,
    ok,
    warn,
)
from portkey_migrate.core.sizes import size_text
from portkey_migrate.core.steps import OnRollback, Retry, Step
from portkey_migrate.core.text import duration
from portkey_migrate.core.titles import Title
from portkey_migrate.data.copy.copies import (
    AGAIN,
    COPY_ANYWAY,
    FIRST,
    HAS_EARLIER_FENCE,
    HELPERS,
    LAST,
    MAY_BE_EMPTY,
    RECEIVER,
    RESTORE,
    SENDER,
    TIMED,
    Pass,
    copies_of,
)
from portkey_migrate.data.copy.copy_pods import STORED_IN, keeps_in, name_by_hand
from portkey_migrate.data.copy.kept_claims import ClaimFailures, is_first_writer
from portkey_migrate.data.copy.kept_files import KeptFiles
from portkey_migrate.data.copy.kept_place import PREFERRED, REQUIRED, WAIVED, kept_place
from portkey_migrate.data.copy.store import CLAIM, folders_of_app, size_for, store_of
from portkey_migrate.data.copy.volume_copy.errors import KEPT_IS_MISSING
from portkey_migrate.data.copy.volume_copy.tree import WORK
from portkey_migrate.systems.kube.clients import KUBECTL

#: The `reason` of the program if a copy back could only go on without saving what it replaces.
NO_ROOM_TO_KEEP = "no-room-to-keep"
#: By `reason`: the annotation with which the operator confirms the volume.
_CONFIRMATIONS = {"source-is-empty": MAY_BE_EMPTY, "other-volume": COPY_ANYWAY}
#: The reasons of errors that no repetition of a first copy can overcome.
_NEEDS_A_NEW_VOLUME = ("no-room", NO_ROOM_TO_KEEP, *_CONFIRMATIONS)
#: With `seal`, the receiver ends after the pass, so the app can start without waiting for a Pod.
_REQUESTS = {LAST: {"pass": "last", "seal": True}}
_LONGEST_PAUSE = 2.0  # seconds between two looks at the progress
_FIRST_REMINDER = 0.7  # seconds; a request usually arrives in 0.2
_USUAL_START = 10.0  # seconds until a receiver listens, and its node port leads to it
#: The short pass `timed` belongs to the one before it.
_TITLES = {
    "first": Title("Copy the volumes", quotes=True),
    "again": Title("Copy the changes so far", quotes=True, only_the_end=True),
    LAST: Title("Copy the last changes", quotes=True, only_the_end=True),
    "restore": Title("Restore the K3s files", quotes=True, only_the_end=True),
}
_IDLE = 3600  # seconds for which a sender waits for the next pass, if it keeps its volume from being attached to another node


@dataclass
class _Course:
    """What this command has seen of one pass."""

    has_files: bool | None = None  # the receiver has some; None: the pass was not looked at yet
    position: tuple[object, ...] = ()
    silent_since: float | None = None
    patience: float = _FIRST_REMINDER
    is_unheard: bool = False  # the latest look has found that the sender has to be reminded of the pass


class OfPass(Step):
    verbs: ClassVar[tuple[str, ...]] = ()  # `CopyVolume` names the calls of all
    namespace: str
    claim: str
    sender: Side
    copy: str  # first, again, timed, last or restore
    qualified: bool = False  # as in `Volume`

    @property
    def label(self) -> str:
        return f"{self.namespace}/{self.claim}" if self.qualified else self.claim

    @property
    def _pass(self) -> Pass:
        return Pass(self.namespace, self.claim, self.sender, self.copy)


class CopyVolume(OfPass):
    """One pass of the copy of a volume. The pass `last` is made while the app is stopped, and ends when both volumes have the same files."""

    kind = "copy"
    name_format = "copy-{copy}:{sender}/{label}"
    timeout = 86_400.0  # of a pass before the downtime: without progress
    send_timeout = PATIENCE
    retry = Retry.RENEWED
    overwrites: bool = False  # of a copy back: the operator does without the files and blocks that it replaces
    keeps_in_volume: bool = False  # of a copy back: the operator has agreed that the app sees them

    @property
    def title(self) -> Title:
        return _TITLES.get(self.copy, Title())

    @property
    def effect(self) -> str:
        return f"copies:{self._pass.receiver}" if self.copy == LAST else ""

    @property
    def batch(self) -> str:
        return f"copy-{self.copy}:{self.sender}"

    @property
    def copies_back(self) -> bool:
        return self.sender == "target"

    def ref(self, context: Context) -> Ref:
        return self._pass.ref

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        helpers = [(verb, ref) for ref in self._pass.helpers() for verb in ("get", "create", "delete")]
        asks = [(verb, self._pass.pod(self.sender)) for verb in ("patch", "get-log")]
        return [*helpers, *asks, *(("get", Ref(side, "ResourceQuota", self.namespace, FENCE)) for side in ("source", "target"))]

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        """A claim of Talos that only one Pod can use is copied back when the app has stopped."""
        is_taken = self.copies_back and self.copy != LAST and is_for_one_pod(self._claim(context).object)
        return None if is_taken else {MADE_BY_FIELD: context.key}

    def _claim(self, context: Context) -> Observation:
        return context.get(Ref(self.sender, "PersistentVolumeClaim", self.namespace, self.claim))

    def sent_only(self, context: Context) -> Fields:
        """The request to the sender, what the Pods need, and by side what decides on which node they run."""
        sent: dict[str, Any] = {
            "image": helper_image(context, COPY_IMAGE),
            "source": self._place_on_source(context),
        }
        if self.copy == RESTORE or "keep" in self._options(context):
            sent |= self._place_for_kept_files(context)
        if self.copy == RESTORE:
            return sent
        sent["target"] = node_of_app(context, "target", self.namespace, self.claim) or place_on_talos(context, self.namespace, self.claim)
        sent["request"] = {**_REQUESTS.get(self.copy, {"pass": "early"}), **self._options(context)}
        sent["reminds"] = self._is_unheard(context)
        if self.copies_back:
            sent["target"].pop("volumes", None)  # they exist, and naming one can attach it to another node than its own sender's
        elif self.copy == AGAIN:
            sent["tries_return"] = True
            sent |= self._change_of_node(context)
        # The sender has to outlive the stop of the app. A rollback has no `KeepSender`.
        if self.copy == LAST or (self.copies_back and self.copy == TIMED):
            sent[self.sender].pop("owners", None)
        if self.copy != LAST:
            sent["idle"] = _IDLE if may_be_anywhere(context, self.namespace, self.claim, self.sender) else 0
        return sent

    def _place_on_source(self, context: Context) -> Fields:
        place = node_of_app(context, "source", self.namespace, self.claim) or self._earlier_node(context)
        if place or self._pass.writer.system != "source":
            return place
        return place_on_k3s(context, self.namespace, self.claim)

    def _change_of_node(self, context: Context) -> Fields:
        """What replaces a receiver on whose node the placeholder has found no room, so that the volume follows before the downtime."""
        nodes = nodes_for_claim(context, "target", self.namespace, self.claim)
        receiver = context.get(self._pass.writer).object if nodes else None
        if value_at(receiver, "spec.nodeName") in (None, *nodes) or self._is_unheard(context):
            return {}
        place = place_on_talos(context, self.namespace, self.claim)
        has_tried = value_at(receiver, "spec.affinity") == place["affinity"]
        return {} if has_tried else {"target": place, "replaces": True}

    def kept_files(self, context: Context) -> KeptFiles:
        return KeptFiles(context, self._pass.written_claim, self._store_size(context))

    def has_written_nothing(self, context: Context) -> bool:
        """Of a copy back that was begun."""
        return copies_of(context).has_written_nothing(self._pass)

    def _store_size(self, context: Context) -> int:
        """For the files on K3s. 0: no last pass has measured them, or the store is for those on Talos."""
        result = context.results.get(f"copy-{LAST}:source/{self.label}") if self._pass.writer.system == "source" else None
        return finished_pass(result).store_size or 0

    def _need_of_store(self, context: Context) -> str:
        """Only an option of the operator lets a copy keep files in the app's volume."""
        if self.overwrites or self.keeps_in_volume:
            return WAIVED
        return REQUIRED if self.copies_back and self.copy != LAST and not context.migration.is_down() else PREFERRED

    def _place_for_kept_files(self, context: Context) -> dict[str, Any]:
        return {
            "store": self._need_of_store(context),
            "store_size": self._store_size(context),
            "keep_in": self.kept_files(context).named_claim,
            "folders_of_app": folders_of_app(context, self._pass.writer.system),
            "is_first": is_first_writer(self._pass, context),
            **ClaimFailures.of(self._pass, context).fields(),
        }

    def _options(self, context: Context) -> dict[str, Any]:
        """A copy keeps what it replaces, unless the receiver only has an earlier copy."""
        if not self.copies_back:
            has_own_files = context.migration.target_has_writes() or (context.inventory is not None and context.inventory.installed)
            return {**({"mark": context.key} if self.copy == LAST else {}), **({"keep": context.key} if has_own_files else {})}
        # Without a pass before the downtime, no checksums are known, and reading all files would take as long as the first copy.
        is_only_pass = self.copy == LAST and f"copy-{AGAIN}:target/{self.label}" not in context.changes
        witnesses = finished_pass(context.results.get(f"copy-{LAST}:source/{self.label}")).witnesses
        return {
            "keep": context.key,
            "expect": self.expected_mark(context.changes),
            **({"witnesses": witnesses} if witnesses is not None else {}),
            **({"since_mark": True} if is_only_pass else {}),
            **({"discard": True} if self.overwrites else {}),
        }

    def expected_mark(self, recorded_changes: Mapping[str, Change]) -> str:
        """The mark that the move has left in the volume of Talos; "" if it has left none."""
        filled = recorded_changes.get(f"copy-{LAST}:source/{self.label}")
        return str(value_at(filled.sent_only, "request.mark") or "") if filled is not None else ""

    @property
    def pod_by_hand(self) -> str:
        return name_by_hand(self._pass.helper)

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        """An app can write from its start, before any user reaches it: for example a worker that fetches mail."""
        has_started = any(name.startswith(("scale-up:target/", "unsuspend:target/", "keep-off:target/")) for name in recorded_changes)
        return self.copies_back and self.copy == LAST and has_started

    def replacement(self, *, has_written: bool = True) -> list[Step]:
        """For a copy back that was begun and is given up: the steps that return the volume of K3s to its own files, without Talos."""
        steps: list[Step] = [EndReceiver(self.namespace, self.claim, self.sender, copy, self.qualified) for copy in (AGAIN, LAST)]
        if has_written:
            steps += [step(self.namespace, self.claim, "source", RESTORE, self.qualified) for step in (CopyVolume, EndCopy)]
        return steps

    def _earlier_node(self, context: Context) -> Fields:
        """The node on which the app has run on K3s. A volume that can be attached to any node must not wait for one that may have left K3s."""
        earlier = context.changes.get(f"copy-again:source/{self.label}")
        return {} if earlier is None or may_be_anywhere(context, self.namespace, self.claim) else earlier.sent_only.get("source", {})

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        """Only on the side that sends, so that the app can start there while the other cluster does not answer. `EndCopy` does the rest."""
        return () if self.copy == TIMED else (self._pass.removal(SENDER),)  # `again` has the same sender

    def manual_change(self, recorded_changes: Mapping[str, Change]) -> Change | None:
        has_quota = any((change.ref.kind, change.ref.name) == ("ResourceQuota", FENCE) for change in recorded_changes.values())
        filled = recorded_changes.get(f"copy-{LAST}:source/{self.label}")
        image = {"image": filled.sent_only["image"]} if filled is not None and "image" in filled.sent_only else {}
        sent: dict[str, Any] = {**image, **({HAS_EARLIER_FENCE: True} if has_quota else {})}
        if first := recorded_changes.get(f"copy-{FIRST}:source/{self.label}"):
            sent["target"] = first.sent_only.get("target")
        start = recorded_changes.get(f"start-copy:source/{self.label}")
        if start is not None and "target" in start.sent_only:  # the first pass has then named only the node of its receiver
            sent["target"] = start.sent_only["target"]
        again = recorded_changes.get(f"copy-{AGAIN}:source/{self.label}")
        if again is not None and not again.sent_only.get("idle"):  # as in `_earlier_node`: on another node, a hostPath is another folder
            sent["source"] = again.sent_only.get("source")
        return Change(self._pass.ref, None, {MADE_BY_FIELD: "by-hand"}, sent) if self.copy == LAST else None

    def observe(self, ref: Ref, context: Context, *, attempted: bool) -> Observation:
        """A pass that has failed, or that another transition has asked for, counts as missing: it is asked for again."""
        course = context.state(_Course, self.name)
        if course.has_files is None:
            course.has_files = attempted  # an earlier command can have copied some
        seen = super().observe(ref, context, attempted=attempted)
        status = value_at(seen.object, "status")
        if status is None:
            return seen
        failures = ClaimFailures.of(self._pass, context)
        failures.needs_new_writer |= status["line"].get("reason") == KEPT_IS_MISSING  # the claim may have been repaired
        has_failed = status.get("error") or status.get("lost") or status["is_overdue"]
        is_useless = has_failed or failures.needs_new_writer or value_at(seen.object, MADE_BY_FIELD) != context.key
        return Observation(None) if is_useless or (course.is_unheard and "id" not in status["line"]) else seen

    def _is_unheard(self, context: Context) -> bool:
        return context.state(_Course, self.name).is_unheard

    def _needs_reminder(self, status: Mapping[str, Any], context: Context) -> bool:
        """A kubelet can miss a request, and then takes a minute (facts/kubernetes#downward-api). The time between two reminders doubles."""
        if self.copy == RESTORE or status["phase"] != "Running" or status["unread"] or "id" in status["line"]:
            return False
        course = context.state(_Course, self.name)
        now = context.clock.monotonic()
        if course.silent_since is None:
            course.silent_since = now
        if now - course.silent_since < course.patience:
            return False
        course.silent_since = now
        course.patience *= 2
        course.is_unheard = True
        return True

    def verify(self, change: Change, context: Context) -> CheckResult:
        if change.after is None:
            # A sender only reads. The app has to wait for its end only if it may need the volume on another node.
            is_in_the_way = may_be_anywhere(context, self.namespace, self.claim, self.sender)
            return super().verify(change, context) if is_in_the_way else ok("its Pod is being deleted")
        context.state(_Course, self.name).is_unheard = False
        ClaimFailures.of(self._pass, context).needs_new_writer = False
        status = self._status(change, context)
        if status.get("done"):
            return self._result(status, context)
        if status.get("error"):
            result = self._after_error(status, change, context)
        elif lost := status.get("lost"):
            result = self._after_loss(lost, status.get("cause", ""))
        else:
            result = self._while_pending(status, context) or self._while_running(status, context)
        return self._with_progress(result, status.get("line") or {}, context)

    def _with_progress(self, result: CheckResult, line: Mapping[str, Any], context: Context) -> CheckResult:
        """A first copy can take days. If it stops, its files stay, unless the volume has to be made again with another size."""
        if self.copy == LAST:
            return result
        course = context.state(_Course, self.name)
        position = tuple(line.get(name) for name in ("phase", "files", "bytes"))
        if "bytes_total" in line and position != course.position:
            course.position = position
            result = result.having(has_advanced=True)
        if line.get("bytes"):
            course.has_files = True
        return result.having(can_resume=self.copy == FIRST and bool(course.has_files) and result.reason not in _NEEDS_A_NEW_VOLUME)

    def _cluster_of(self, side: str) -> str:
        """Both Pods of a relocation are in one cluster."""
        return CLUSTERS[self._pass.pod(side).system]

    def _status(self, change: Change, context: Context) -> Mapping[str, Any]:
        seen = context.get(change.ref)
        status = value_at(seen.object, "status") if change.compare(seen) == "after" else copies_of(context).status_before_sender(self._pass)
        return status or {"lost": f"its Pod on {self._cluster_of(self.sender)} was deleted"}

    def _after_error(self, status: Mapping[str, Any], change: Change, context: Context) -> CheckResult:
        reason = status["line"].get("reason", "")
        error = status["error"].rstrip(".")
        store = store_of(self._pass.written_claim).name
        if reason == NO_ROOM_TO_KEEP and context.migration.is_down() and keeps_in(context.get(self._pass.writer).object) == store:
            return self._go_on_without(ClaimFailures.of(self._pass, context).give_up_full_store(store, error), context)
        if reason == "no-connection":
            receiver = pending_pod(context, self._pass.writer)
            error += f". {receiver}" if receiver else f". That is the node port of {self._pass.service}"
        return block(f"{error}{self._remedy(reason, change, context)}", reason=reason)

    def _while_pending(self, status: Mapping[str, Any], context: Context) -> CheckResult | None:
        """None when all Pods of the pass that exist have started."""
        if self.sender in status["pending"] and self.is_missing(context):
            return block(f"PVC {self.namespace}/{self.claim} was deleted on {self._cluster_of(self.sender)}")
        pods = [pod for side in status["pending"] if (pod := pending_pod(context, self._pass.pod(side))) is not None]
        for pod in pods:
            if why := ClaimFailures.of(self._pass, context).give_up_claim(pod, context):
                return self._go_on_without(why, context)
            if (failure := pod.failure(context)) is not None:
                return failure
        return not_yet("; ".join(map(str, pods)), None, "the files to arrive", retry_after=self._pause(context)) if pods else None

    def _go_on_without(self, why: str, context: Context) -> CheckResult:
        """The next attempt starts another writer. The engine prints the message of a block first."""
        failures = ClaimFailures.of(self._pass, context)
        named = self.kept_files(context).named_claim
        store = store_of(self._pass.written_claim).name
        try:
            place = kept_place(self._need_of_store(context), named, store, failures.unusable, why_full=failures.why_full)
        except SendRefused as refusal:
            options = ", or add one of the options below" if context.rolling_back else ""
            return block(refusal.message, f"repair that storage{options}", reason=refusal.reason)
        if not place.why_in_volume or self.overwrites:
            return not_yet(why, None, "the files to arrive", send_again=True)
        return block(f"{why}. Warning: old files now stay in the volume, where the app can read them", "", send_again=True)

    def _after_loss(self, lost: str, cause: str) -> CheckResult:
        if cause == "memory":
            return block(f"{lost}. It needs up to 256Mi: see the LimitRange of namespace {self.namespace}, and the free memory of the node")
        if cause == "program":
            return block(f"{lost}. Its image needs Python 3.11 or newer and `openssl`: see `helper-images` in phases/migration.yaml")
        return block(lost, "", send_again=True)

    def _while_running(self, status: Mapping[str, Any], context: Context) -> CheckResult:
        if status.get("needs_sender"):
            return not_yet("the pass is starting", None, "the files to arrive", send_again=True)
        if status["forbidden"]:
            return block(f"its result cannot be read: {status['unread']}", "apply the roles that `migrate roles` prints")
        line, is_hidden = status["line"], status["unread"] and status["phase"] != "Pending"
        warning = status.get("warning") or (f"its progress is unknown: {status['unread']}" if is_hidden else "")
        progress = ", ".join(_figures(line)) if "bytes_total" in line else self._start_of(warning, line.get("reason", ""), context)
        values: Marks = {"retry_after": self._pause(context), "send_again": self._needs_reminder(status, context)}
        share = line["bytes"] / line["bytes_total"] if line.get("bytes_total") else None
        return not_yet(progress, None, "the files to arrive", **values).having(progress=share)

    def _pause(self, context: Context) -> float:
        """The pause grows with the pass. In the last one it is downtime."""
        passed = context.seconds_since(f"began:{self.name}")
        return min(max(passed / 10, 0.03 if self.copy == LAST else 0.1), _LONGEST_PAUSE)

    def _result(self, status: Mapping[str, Any], context: Context) -> CheckResult:
        line, warnings = status["line"], [status["warning"]] if status["warning"] else []
        if self.copy == LAST and not line.get("sha256"):
            return block("the pass has ended without a comparison of all files")
        if "lost_acl" in line and not self.copies_back:
            what = f"{status['warning']}. Apps can keep data in attributes, and without an ACL, users can lose or gain access"
            remedy = "give the volume another `storage-class` in phases/apps.yaml"
            subject = f"app/{context.app.name}" if context.app is not None else ""  # a trial is a subject of its own
            lost = report(context, "acls", [f"{self.namespace}/{self.claim}"], what, remedy, subject=subject)
            if not lost.passes:
                return lost
        found = FinishedPass(line.get("sha256") or "", line.get("seconds"), line.get("witnesses"), exposed=self._exposed_files(line) or None)
        values: Marks = {}
        text = "the volume has its own files again" if self.copy == RESTORE else "the receiver has ended after the comparison of all files"
        if "entries" in line:
            text = f"{line['entries']} files and directories, {size_text(line['bytes'])}, {size_text(line.get('sent_bytes', 0))} sent"
            found = replace(found, store_size=size_for(line["entries"], line["bytes"]))
        if (why := line.get("no_return")) is not None:
            found = replace(found, no_return=why and copies_of(context).for_display(self._pass.pod(self.sender), why))
        if self.copy == TIMED and not self.copies_back:
            warnings += self._warnings_of_exposed_files(found.exposed or {})
            values["for_the_question"] = self._forecast(status, found.store_size or 0, context)
        fix = ""
        if line.get("kept"):  # a rollback names it at its end
            where, fix = self._where_kept(status, context)
            folders = [kept["folder"] for kept in (line["kept"], *line.get("also_kept", ()))]
            values |= {"leftover": folders[-1], "leftover_text": ". ".join([*warnings, where])}
            if STORED_IN in folders:
                found = replace(found, store=store_of(self._pass.written_claim).name)
            text = text if self.copies_back else where
        return (warn if warnings else ok)(". ".join([text, *warnings]), **values).having(details=found).changed(fix=Fix(to_copy=fix))

    def _exposed_files(self, line: Mapping[str, Any]) -> dict[str, list[str]]:
        """By side, the kept files that the program has seen in the volume."""
        fields = {self.sender: "exposed_on_sender", self._pass.sides()[0]: "exposed_on_receiver"}
        return {side: line[field] for side, field in fields.items() if field in line}

    def _warnings_of_exposed_files(self, seen: Mapping[str, Sequence[str]]) -> list[str]:
        claim = f"{self.namespace}/{self.claim}"
        found = []
        for side, names in seen.items():
            found += [kept_files.Exposed(side, claim, name) for name in names]
        return [kept_files.warning(found)] if found else []

    def _forecast(self, status: Mapping[str, Any], store_size: int, context: Context) -> str:
        """What the question of a move says if this copy, or that of a rollback, has no store."""
        sentences = []
        if why := status["why_no_store"]:
            sentences.append(self.kept_files(context).forecast(why))
        of_rollback = KeptFiles(context, Ref("source", CLAIM, self.namespace, self.claim), store_size)
        if of_rollback.named_claim and (why := of_rollback.why_exposed()):  # `copy-back-can-connect` reports the lack of a store
            sentences.append(of_rollback.forecast(why))
        return " ".join(sentences)

    def is_missing(self, context: Context) -> bool:
        """Whether the claim of the sender is gone, or is being deleted: then no new Pod can mount it."""
        claim = self._claim(context)
        return claim.object is None or claim.deleting

    def _where_kept(self, status: Mapping[str, Any], context: Context) -> tuple[str, str]:
        """The sentences, and the command that deletes the files on K3s. On Talos, `migrate finish` does that."""
        files = self.kept_files(context)
        places = [status["line"]["kept"], *status["line"].get("also_kept", ())]
        what = "had arrived from Talos" if self.copy == RESTORE else "the copy has replaced or deleted"
        sentences = [files.where(kept, what) for kept in places]
        if not places[-1]["folder"].startswith("/"):
            sentences.append("Warning: the app can read these files, and may serve or sync them")
            sentences += [f"They got no PVC of their own: {status['why_no_store'].rstrip('.')}"] if status["why_no_store"] else []
        if files.claim.system == "target":
            return ". ".join(sentences), ""
        command = " && ".join(files.deletion(kept["folder"], self._earlier_node(context)) for kept in places)
        return ". ".join(sentences), context.migration.as_script(f"delete-{self.namespace}_{self.claim}-{context.key}", command)

    def _start_of(self, warning: str, reason: str, context: Context) -> str:
        """Why no files arrive yet, although both Pods run."""
        if reason != "no-connection":
            return warning or "the pass is starting"
        if context.seconds_since(f"began:{self.name}") < _USUAL_START:
            return f"its Pod on {self._cluster_of(self._pass.receiver)} is starting"
        return f"{self._pass.service}: {warning}"

    def _remedy(self, reason: str, change: Change, context: Context) -> str:
        """What the operator can do about an error of the program."""
        if reason == NO_ROOM_TO_KEEP and self.copies_back:
            other = "name another PVC as `keep-replaced-in` of the app in phases/apps.yaml"
            return f". Free some disk space on K3s, enlarge the PVC for kept files, or {other}"
        if reason == KEPT_IS_MISSING:
            where = f". It was in PVC {store_of(self._pass.written_claim).name}, or in the one that `keep-replaced-in` named"
            where += "".join(f", and {why}" for why in ClaimFailures.of(self._pass, context).unusable.values())
            way_out = f". If that is gone, delete the directory {WORK} in the volume, which then holds a mix of old and new files"
            return where if self.copies_back else where + way_out
        if reason in ("no-room", NO_ROOM_TO_KEEP):
            size = f"`volumes: {{{self.namespace}/{self.claim}: {{size: …}}}}` in phases/apps.yaml"
            enlarge = ". Enlarge the volume on K3s. On Longhorn, first lower its replicas to the number of nodes"
            return enlarge if self.copies_back else f". Free some disk space on Talos, or give the copy another size: {size}"
        if reason not in _CONFIRMATIONS:
            return ""
        # The volume can be a new one, and the files on the other side the last copy.
        if self.sender == "source":
            return ". If this is correct, roll back to `planned`, which deletes the copy on Talos, and begin again"
        kubectl = KUBECTL.line(context, self.sender, "")
        key = (change.after or {})[MADE_BY_FIELD]
        command = f"{kubectl} -n {self.namespace} annotate --overwrite pvc {self.claim} {_CONFIRMATIONS[reason]}={key}"
        return f". If the volume on Talos is as it should be, confirm it: {command}"


class KeepSender(OfPass):
    """Lets the sender of a copy outlive the Pods of the app, which are stopped next. Until then it ends with them (`node_of_app`)."""

    kind = "keep-sender"
    name_format = "{kind}:{sender}/{label}"
    on_rollback = OnRollback.NOTHING

    def ref(self, context: Context) -> Ref:
        return self._pass.pod(self.sender)

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return None if observed.object is None else {OWNERS: None}


class EndCopy(OfPass):
    """Deletes what the passes in one direction have created in both clusters, apart from the files."""

    kind = "end-copy"
    name_format = "end-copy-{copy}:{sender}/{label}"
    on_rollback = OnRollback.NOTHING
    helpers: ClassVar[str] = HELPERS

    @property
    def batch(self) -> str:
        return self.kind

    def ref(self, context: Context) -> Ref:
        return self._pass.removal(self.helpers).ref

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return None

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        """After a pass that was interrupted, or that the rollback itself makes."""
        copy = CopyVolume(self.namespace, self.claim, self.sender, self.copy, self.qualified)
        has_idle_pods = self.copy == FIRST and f"start-copy:source/{self.label}" in recorded_changes
        return has_idle_pods or copy.name in recorded_changes or copy.rolls_back(recorded_changes)

    def manual_change(self, recorded_changes: Mapping[str, Change]) -> Change | None:
        return self._pass.removal(self.helpers) if self.rolls_back(recorded_changes) else None

    def verify(self, change: Change, context: Context) -> CheckResult:
        """A Pod that receives files can still write until it is gone."""
        if on := copies_of(context).sides_with_pods(Pass.of(change.ref), change.ref.kind):
            what = f"its Pod on {' and '.join(CLUSTERS[side] for side in on)} has not ended"
            return not_yet(what, Ref(on[0], "Pod", self._pass.pod(on[0]).namespace, ""), "Pods to terminate")
        return ok("its Pods have ended")


class DismissCopy(EndCopy):
    """Deletes the helpers after their last pass. They end while the recipe goes on, and a later `EndCopy` waits for that."""

    kind = "dismiss-copy"
    name_format = "{kind}:{sender}/{label}"
    trial: str = ""  # as in `Pass`

    @property
    def _pass(self) -> Pass:
        return Pass(self.namespace, self.claim, self.sender, self.copy, self.trial)

    def verify(self, change: Change, context: Context) -> CheckResult:
        return ok("its Pods are being deleted")


class EndReceiver(EndCopy):
    """Deletes what a pass has created on the side that receives, while the other cluster may not answer."""

    kind = "end-receiver"
    name_format = "end-receiver-{copy}:{sender}/{label}"
    helpers = RECEIVER


def _figures(line: Mapping[str, Any]) -> Iterator[str]:
    """What the program has written, for the operator."""
    if not line["files_total"]:  # a scan does not know them
        yield f"{line['phase']}: {line['files']} files"
        return
    yield f"{line['phase']}: {line['files']} of {line['files_total']} files"
    yield f"{size_text(line['bytes'])} of {size_text(line['bytes_total'])}"
    if line.get("rate"):
        yield f"{size_text(line['rate'])}/s"
    if line.get("seconds_left") is not None:
        yield f"{duration(int(line['seconds_left']))} left"
