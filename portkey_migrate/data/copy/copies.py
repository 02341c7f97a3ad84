"""Copies volumes from one cluster to the other. For each volume, two Pods of our own make all passes, and keep their index of the files in between.

A pass is one object here, `Ref("copies", "Pass", NAMESPACE, "CLAIM.SENDER.PASS")`. It exists while the sender is asked for it. If a Pod is
lost, the next attempt replaces all helpers, which only costs the time to read both volumes again. `Helpers` are all of them, `Sender` and
`Receiver` those of one side. They exist until the last one is deleted. `restore` has one Pod.
Creating `Helpers` starts both Pods without a pass, so that they get ready while the recipe waits for something else.

A pass that keeps files takes two attempts if it needs new Pods: its sender is created only when its receiver runs. So a receiver that is still
`Pending` cannot have been asked to write.
"""

import hashlib
import hmac
import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from http import HTTPStatus
from typing import Any, cast

from portkey_migrate.apps.pods.helper_pods import COPY_PORT, OWNERS, PAUSE, HelperPods, failure_of_pod, part
from portkey_migrate.apps.pods.helper_starts import is_overdue, is_pending
from portkey_migrate.core.cluster.context import Context, is_finished
from portkey_migrate.core.cluster.names import COPY_LABEL, MADE_BY, MADE_BY_FIELD, MARK_FIELD, lineage_of
from portkey_migrate.core.cluster.own_pods import COPY_IMAGE, DEFAULT_IMAGES
from portkey_migrate.core.errors import SendRefused
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import CLUSTERS, Change, Fields, Observation, Ref, escape_key, flatten, value_at
from portkey_migrate.core.model.relays import OTHER_SIDE
from portkey_migrate.core.ports import Clock, System
from portkey_migrate.core.text import shell_line
from portkey_migrate.data.copy import copy_pods
from portkey_migrate.data.copy.copy_pods import CONTAINER, IS_FIRST, REQUEST_FIELD, STORED_IN, WHY_NO_STORE
from portkey_migrate.data.copy.kept_place import KeptPlace, kept_place, wanted_claim
from portkey_migrate.data.copy.store import CLAIM, Store, store_of
from portkey_migrate.data.copy.volume_copy import program_files
from portkey_migrate.inspection.nodes.node_liveness import claims_of

SYSTEM, PASS, HELPERS, SENDER, RECEIVER = "copies", "Pass", "Helpers", "Sender", "Receiver"
#: The names of the passes. `again` catches up before the app is stopped, `timed` shows how long the last one takes, and `last` is the downtime.
FIRST, AGAIN, TIMED, LAST = "first", "again", "timed", "last"
#: The name of the pass that undoes an unfinished copy back.
RESTORE = "restore"
#: In a change that creates `Helpers`: the key of their move. Without it, nothing is created.
IDLE_PODS_OF = "idle-pods-of"
#: Annotation of a claim without files. Its value is the key of the move that may delete the files on the other side.
MAY_BE_EMPTY = "portkey-migrate.io/may-be-empty"
#: The same for a claim whose volume is not the one that the move has filled.
COPY_ANYWAY = "portkey-migrate.io/copy-anyway"
#: In the change for the rollback runbook: the fence is the quota of an earlier release.
HAS_EARLIER_FENCE = "has-earlier-fence"
#: How a quota, a webhook or an admission policy refuses an object.
_NOT_ADMITTED = (HTTPStatus.FORBIDDEN, HTTPStatus.BAD_REQUEST, HTTPStatus.UNPROCESSABLE_ENTITY)
_BRIEFLY = 15.0  # seconds


@dataclass(frozen=True)
class Pass:
    """One pass of the copy of a volume. All passes in one direction have the same helpers."""

    namespace: str
    claim: str
    sender: str  # source | target
    name: str  # unique in a move
    trial: str = ""  # the namespace of a trial, if the receiver fills a throwaway claim there
    within: str = ""  # the cluster that has both Pods. `trial` is then the namespace of the receiver, whose claim has the same name

    @property
    def ref(self) -> Ref:
        return Ref(SYSTEM, PASS, f"{self.namespace}:{self.trial}:{self.within}".rstrip(":"), f"{self.claim}.{self.sender}.{self.name}")

    def removal(self, kind: str) -> Change:
        """Deletes all helpers, or some of them."""
        return Change(replace(self.ref, kind=kind), {"exist": True}, None)

    @classmethod
    def of(cls, ref: Ref) -> Pass:
        namespace, *elsewhere = ref.namespace.split(":")
        claim, sender, name = ref.name.rsplit(".", 2)
        return cls(namespace, claim, sender, name, *elsewhere)

    @property
    def receiver(self) -> str:
        return OTHER_SIDE[self.sender]

    @property
    def helper(self) -> str:
        if self.trial:  # the Pods of the real copy run meanwhile
            return _helper_name(f"{self.ref.namespace}/{self.claim}")
        return _helper_name(self.ref.name if self.name == RESTORE else f"{self.claim}.{self.sender}")

    def claim_on(self, side: str) -> str:
        """A throwaway claim has another name than the real one, because a StorageClass can name folders after claims."""
        return self.helper if self.trial and not self.within and side == self.receiver else self.claim

    @property
    def writer(self) -> Ref:
        return self.pod(self.sides()[0])

    @property
    def written_claim(self) -> Ref:
        return replace(self.writer, kind=CLAIM, name=self.claim_on(self.sides()[0]))

    @property
    def service(self) -> Ref:
        return replace(self.writer, kind="Service")

    @property
    def return_service(self) -> Ref | None:
        """The Service with which a move tries the way of its copy back. It has the name of the real one, so a quota never counts both."""
        return replace(self, sender="target").service if self.writer.system == "target" and not self.trial else None

    def sides(self, kind: str = HELPERS) -> tuple[str, ...]:
        if kind == SENDER or self.name == RESTORE:
            return (self.sender,)
        return (self.receiver,) if kind == RECEIVER else (self.receiver, self.sender)

    def helpers(self, kind: str = HELPERS) -> Iterator[Ref]:
        """All that can exist, the Pods of each side first. Earlier releases have had helpers for each pass, and a Pod that pulls images."""
        names = [self.helper] if self.trial else dict.fromkeys((self.helper, _helper_name(self.ref.name)))
        for side in self.sides(kind):
            if side == self.receiver and not self.within:
                yield Ref(side, "Pod", self.namespace, f"{self.helper}-images")
            for name in names:
                for object_kind in ("Pod", *(["Service"] if side == self.receiver else []), "ConfigMap", "Secret"):
                    yield replace(self.pod(side), kind=object_kind, name=name)
            if side == self.sender and self.return_service is not None:
                yield self.return_service

    def pod(self, side: str) -> Ref:
        return Ref(self.within or side, "Pod", self.trial if self.trial and side == self.receiver else self.namespace, self.helper)


class Copies(HelperPods):
    """Asks for passes, shows their progress, and removes their helpers."""

    def __init__(self, systems: Mapping[str, System], clock: Clock, key: bytes) -> None:
        """`key`: of the journal. The secret of each pair of Pods is derived from it."""
        super().__init__(systems, clock)
        self._key = key

    def read(self, ref: Ref) -> Observation:
        """The `status` of a pass has the last `line` that the program has written about it, and what `_status` adds."""
        copy = Pass.of(ref)
        if ref.kind != PASS:
            left = any(self._read(helper).object is not None for helper in copy.helpers(ref.kind))
            return Observation({"exist": True} if left else None)
        pod = self._read(copy.pod(copy.sender))
        if pod.object is None:
            return Observation(None)
        request = _request_of(pod.object)
        move, name, _ = request["id"].split() if request else (value_at(pod.object, MADE_BY_FIELD), RESTORE, "")
        if name != copy.name:
            return Observation(None)
        return Observation({"metadata": {"annotations": {MADE_BY: move}}, "status": self._status(copy, pod, request.get("id"))}, pod.version, pod.uid)

    def status_before_sender(self, copy: Pass) -> dict[str, Any] | None:
        """Like the `status` of a pass, while that only has its receiver. None: its sender has been created."""
        if copy.name == RESTORE or not self._is_gone(copy.service):
            return None
        writer = self._read(copy.writer)
        return {"needs_sender": True, "pending": [copy.receiver] if is_pending(writer) else [], **self._failure(copy.writer, writer)}

    def has_written_nothing(self, copy: Pass) -> bool:
        """Whether the receiver proves that no pass has changed its volume."""
        writer = self._read(copy.writer)
        return is_pending(writer) and bool(value_at(writer.object, IS_FIRST))

    def sides_with_pods(self, copy: Pass, kind: str = HELPERS) -> Sequence[str]:
        """The sides on which a Pod of a pass exists."""
        return [*dict.fromkeys(ref.system for ref in copy.helpers(kind) if ref.kind == "Pod" and not self._is_gone(ref))]

    def why_lost(self, copy: Pass) -> str:
        """Why the Pods of a pass cannot make another one; "" if they can."""
        losses = (_loss(pod.system, self._read(pod)) for pod in map(copy.pod, copy.sides()))
        return next(filter(None, losses), "")

    def manual_commands(self, change: Change) -> Sequence[Sequence[str]]:
        copy = Pass.of(change.ref)
        kubectl = {side: [*self.kube(side).kubectl(), "--namespace", copy.namespace] for side in OTHER_SIDE}
        if change.after is None:
            names = grouped(((ref.system, ref.kind.lower()), ref.name) for ref in copy.helpers(change.ref.kind))
            return [[*kubectl[side], "delete", kind, *of_kind, "--ignore-not-found"] for (side, kind), of_kind in names.items()]
        image, has_earlier_fence = change.sent_only.get("image", DEFAULT_IMAGES[COPY_IMAGE]), HAS_EARLIER_FENCE in change.sent_only
        commands: list[Sequence[str]] = []
        for side in (copy.sender, copy.receiver):
            place = change.sent_only.get(side) or {}
            commands += copy_pods.start_by_hand(copy.helper, copy.claim, image, kubectl[side], place, has_earlier_fence=has_earlier_fence)
        return commands

    def send(self, change: Change, observed: Observation, token: str) -> str:
        copy = Pass.of(change.ref)
        if change.after is None:
            for side in copy.sides(change.ref.kind):
                self.let_helpers_pass(copy.pod(side), part(token, f"scope-{side}"))
            if change.ref.kind in (HELPERS, RECEIVER):
                self._delete_unmounted_store(copy, token)
            if change.ref.kind == HELPERS:
                self._delete_unused_store(copy, token)
            for n, ref in enumerate(copy.helpers(change.ref.kind)):
                self.delete(ref, part(token, n))
            return ""
        if change.ref.kind == HELPERS:
            if IDLE_PODS_OF in change.sent_only:
                self._start_idle_pods(copy, change.sent_only[IDLE_PODS_OF], change.sent_only, token)
            return ""
        move = str(change.after[MADE_BY_FIELD])
        if failures := len(change.sent_only.get("unusable", ())) + bool(change.sent_only.get("why_full")):
            token = part(token, f"place-{failures}")
        if copy.name == RESTORE or not self._ask_running_pods(copy, move, change.sent_only, token):
            self._remove_useless_helpers(copy, move, change.sent_only, token)
            (self._start_writer if copy.name == RESTORE else self._start_pods)(copy, move, change.sent_only, token)
        return ""

    # ---- progress ----

    def _status(self, copy: Pass, sender: Observation, request_id: str | None) -> dict[str, Any]:
        """`done`, or an `error` of the program, or why its Pods are `lost`, or none of them. `unread`, `forbidden`: as in `HelperPods.output`."""
        pods = {side: sender if side == copy.sender else self._read(copy.pod(side)) for side in copy.sides()}
        output = self.output(copy.pod(copy.sender), CONTAINER)  # after the Pods, so that it has the last line of one that has ended
        line: Mapping[str, Any] = next((record for record in reversed(output["records"]) if record.get("id") in (request_id, None)), {})
        status = {"line": line, "unread": output["problem"], "forbidden": output["forbidden"], "phase": value_at(sender.object, "status.phase")}
        status["why_no_store"] = value_at(pods[copy.sides()[0]].object, WHY_NO_STORE) or ""
        status["pending"] = [side for side, pod in pods.items() if is_pending(pod)]
        status["is_overdue"] = any(is_overdue(pod, self.clock.now()) for pod in pods.values())
        # The Pod that writes ends well only after a complete last pass or a restore.
        has_ended_well = copy.name in (LAST, RESTORE) and value_at(pods[copy.sides()[0]].object, "status.phase") == "Succeeded"
        if line.get("phase") in ("done", "restored") or (has_ended_well and copy.name == RESTORE):
            lost = [f"The receiving volume cannot store an ACL or attribute of {line['lost_acl']}"] if "lost_acl" in line else []
            texts = [*line.get("warnings", ()), *lost]
            return {**status, "done": True, "warning": self.for_display(copy.pod(copy.sender), ".\n".join(texts)) if texts else ""}
        if line.get("error"):
            return {**status, "error": self.for_display(copy.pod(copy.sender), str(line["error"]))}
        for side, pod in reversed(pods.items()):
            if not (has_ended_well and side == copy.receiver) and (failure := self._failure(copy.pod(side), pod)):
                return {**status, **failure}
        return {**status, "warning": self.for_display(copy.pod(copy.sender), str(line["warning"]))} if line.get("warning") else status

    def _failure(self, ref: Ref, pod: Observation) -> dict[str, Any]:
        """The fields of a `status` for a Pod that cannot go on; none if it can."""
        if not (lost := _loss(ref.system, pod)):
            return {}
        if pod.object is not None and (line := self._error_of(ref)):
            return {"line": line, "error": self.for_display(ref, str(line["error"]))}
        return {"lost": lost, "cause": "" if pod.deleting else failure_of_pod(pod.object).cause}

    def _error_of(self, pod: Ref) -> Mapping[str, Any]:
        """The line with which a program has given up. One with an `id` is about a pass, after which the program goes on."""
        records: Sequence[Mapping[str, Any]] = self.output(pod, CONTAINER)["records"]
        return records[-1] if records and "error" in records[-1] and "id" not in records[-1] else {}

    # ---- passes ----

    def _ask_running_pods(self, copy: Pass, move: str, sent: Fields, token: str) -> bool:
        """Asks the Pods of an earlier pass for this one. False: they cannot make it."""
        pods = {side: self._own(copy.pod(side), move) for side in copy.sides()}
        sender, earlier = pods[copy.sender], _request_of(pods[copy.sender].object)
        reminds = bool(sent.get("reminds"))
        if _loss(copy.sender, sender) or is_overdue(sender, self.clock.now()) or not self._can_receive(copy, pods[copy.receiver], sent):
            return reminds  # a reminder replaces no Pod: the next look reports the loss, and counts it
        if value_at(sender.object, "spec.containers")[0]["image"] != sent["image"] or self._has_other_program(copy):
            return False
        if copy.name == AGAIN and self._app_has_started_since(copy, sender.object or {}):
            return False
        if not reminds and self._is_asked_already(copy, sender, _request_id(copy, move, token)):
            return True
        self.refuse_other_users(copy.pod(copy.receiver), copy.claim_on(copy.receiver))
        address = earlier.get("to") or self._address_of_receiver(copy, move, token)
        if not earlier:  # an idle sender can have changed during the wait for that address
            sender = self._own(copy.pod(copy.sender), move)
        # Any change of the Pod makes the kubelet write the file again. Another request would cancel a pass that has just begun.
        wanted: dict[str, Any] = {MARK_FIELD: token} if reminds else {REQUEST_FIELD: self._request(copy, move, sent, address, token)}
        if value_at(sender.object, OWNERS) and not sent[copy.sender].get("owners"):
            wanted[OWNERS] = None
        call = part(token, f"reminder-{token.partition('#')[2]}" if reminds else "request")
        self.systems[copy.pod(copy.sender).system].send(Change(copy.pod(copy.sender), sender.fields([*wanted]), wanted), sender, call)
        return True

    def _is_asked_already(self, copy: Pass, sender: Observation, request_id: str) -> bool:
        """Whether an earlier attempt of this step has arrived since the engine looked. Another request would cancel its pass."""
        earlier_id = str(_request_of(sender.object).get("id", ""))
        return earlier_id.partition("#")[0] == request_id.partition("#")[0] and "error" not in self._status(copy, sender, earlier_id)

    def _can_receive(self, copy: Pass, receiver: Observation, sent: Fields) -> bool:
        if _loss(copy.receiver, receiver) or is_overdue(receiver, self.clock.now()):
            return False
        return copy_pods.fits(receiver.object or {}, sent, store_of(copy.written_claim).name)

    def _has_other_program(self, copy: Pass) -> bool:
        """Whether `migrate` was updated since the Pods started. A program refuses a request with a field that it does not know."""
        program = replace(copy.pod(copy.sender), kind="ConfigMap")
        return bool(value_at(self._read(program).object, "data") != program_files())

    def _app_has_started_since(self, copy: Pass, sender: Mapping[str, Any]) -> bool:
        """A container keeps the folder that it has mounted. If somebody has replaced that folder, for a restore, the app now uses another one."""
        pods = (pod for pod in self.systems[copy.sender].list("Pod", copy.namespace)[0] if copy.claim in claims_of(pod))
        return max(map(last_start, pods), default="") > last_start(sender) != ""

    def _request(self, copy: Pass, move: str, sent: Fields, address: str, token: str) -> str:
        request = {"id": _request_id(copy, move, token), "to": address, **sent["request"]}
        if (copy.sender == "target" or copy.within) and self._is_confirmed(copy, move):
            request["allow_empty"] = True
        if sent.get("tries_return") and copy.return_service is not None:
            try:
                request["return_port"] = self._open_node_port(copy.return_service, copy.helper, move, part(token, "return-service"))
            except SendRefused as refusal:
                if refusal.status not in _NOT_ADMITTED:
                    raise
                request["no_return"] = refusal.message  # the pass itself does not need that Service
        return json.dumps(request)

    def _is_confirmed(self, copy: Pass, move: str) -> bool:
        """Whether the operator has confirmed that the volume of the sender is the right one, although it does not look so."""
        claim = self._read(replace(copy.pod(copy.sender), kind=CLAIM, name=copy.claim))
        return any(value_at(claim.object, f"metadata.annotations.{escape_key(key)}") == move for key in (MAY_BE_EMPTY, COPY_ANYWAY))

    # ---- helpers ----

    def _own(self, ref: Ref, move: str) -> Observation:
        """A helper, if it exists. One of another journal could be in use."""
        seen = self._read(ref)
        if seen.object is not None and lineage_of(str(value_at(seen.object, MADE_BY_FIELD))) != lineage_of(move):
            delete = shell_line([*self.kube(ref.system).kubectl(), "-n", ref.namespace, "delete", ref.kind.lower(), ref.name])
            raise SendRefused(0, "AlreadyExists", f"{ref} is from another move. If no other copy is running, delete it: {delete}")
        return seen

    def _remove_useless_helpers(self, copy: Pass, move: str, sent: Fields, token: str) -> None:
        """Deletes what is left of earlier passes and attempts, and waits until it is gone. A start that was only interrupted is kept."""
        left = {ref: seen for ref in copy.helpers() if ref != copy.return_service and (seen := self._own(ref, move)).object is not None}
        receiver = left.get(copy.pod(copy.receiver))
        is_own = all(
            ref.name.startswith(copy.helper) and value_at(seen.object, MADE_BY_FIELD) == move and not seen.deleting for ref, seen in left.items()
        )
        can_receive = receiver is None or self._can_receive(copy, receiver, sent)
        has_this_program = all(value_at(seen.object, "data") == program_files() for ref, seen in left.items() if ref.kind == "ConfigMap")
        if is_own and can_receive and has_this_program and copy.pod(copy.sender) not in left:
            return
        if copy.writer in left:
            self._delete_unmounted_store(copy, token)
        for n, ref in enumerate(left):
            self.delete(ref, part(token, f"replace-{n}"))
        for ref in left:
            self.wait_for(partial(self._is_gone, ref), f"{ref} is not deleted")

    def _read(self, ref: Ref) -> Observation:
        return self.systems[ref.system].read(ref)

    def _is_gone(self, ref: Ref) -> bool:
        return self._read(ref).object is None

    def _create_if_missing(self, ref: Ref, move: str, content: Fields, token: str) -> None:
        if self._is_gone(ref):
            (self.start if ref.kind == "Pod" else self.create)(ref, {MADE_BY_FIELD: move, **content}, token)

    def _start_pods(self, copy: Pass, move: str, sent: Fields, token: str) -> None:
        """The sender is the last one, because the pass exists with it."""
        self._start_writer(copy, move, sent, token)
        if "store" in sent and is_pending(self._read(copy.writer)):
            if copy.receiver == "target":  # the receiver of the app's next volume follows this one to its node
                self._wait_briefly(lambda: value_at(self.systems["target"].read(copy.writer).object, "spec.nodeName"))
            return
        request = self._request(copy, move, sent, self._address_of_receiver(copy, move, token), token)
        self._start_program(copy, copy.sender, move, copy_pods.sender(copy.helper, copy.claim, sent, copy.sender, request), token)

    def _start_idle_pods(self, copy: Pass, move: str, sent: Fields, token: str) -> None:
        with suppress(SendRefused):  # the first pass creates what is missing, and explains a refusal
            self._start_writer(copy, move, sent, token)
            self._open_node_port(copy.service, copy.helper, move, part(token, "service"))
            self._start_program(copy, copy.sender, move, copy_pods.sender(copy.helper, copy.claim, sent, copy.sender, ""), token)
            if copy.return_service is not None:  # now, because a new node port needs a second, which would delay the pass `again`
                self._open_node_port(copy.return_service, copy.helper, move, part(token, "return-service"))

    def _address_of_receiver(self, copy: Pass, move: str, token: str) -> str:
        port = self._open_node_port(copy.service, copy.helper, move, part(token, "service"))
        host = self.wait_for(partial(self._host_of_receiver, copy), f"the Pod {copy.helper} that receives {copy.claim} has no node", copy.writer)
        return f"{host}:{port}"

    def _wait_briefly(self, look: Callable[[], object]) -> None:
        """Waits for something that a pass can do without."""
        until = self.clock.monotonic() + _BRIEFLY
        while not look() and self.clock.monotonic() < until:
            self.clock.sleep(PAUSE)

    def _open_node_port(self, service: Ref, helper: str, move: str, token: str) -> int:
        """Returns the port of the nodes that leads to the Pod of this name."""
        selector = {COPY_LABEL: helper}
        if value_at(self._own(service, move).object, "spec.selector") not in (None, selector):
            self.delete(service, part(token, "other"))
        spec = {"type": "NodePort", "selector": selector, "ports": [{"port": COPY_PORT}]}
        self._create_if_missing(service, move, flatten(spec, "spec"), token)
        ports = self.wait_for(lambda: value_at(self._read(service).object, "spec.ports"), f"{service} has no port")
        return int(ports[0]["nodePort"])

    def _start_writer(self, copy: Pass, move: str, sent: Fields, token: str) -> None:
        claim = copy.written_claim
        self.refuse_other_users(copy.writer, claim.name)  # files that arrive replace those of the volume
        if self._is_gone(copy.writer):
            place = self._prepare_place(copy, move, sent, token) if "store" in sent else KeptPlace()
            side = copy.sides()[0]
            pod = copy_pods.writer(copy.helper, claim.name, sent, side, "restore" if copy.name == RESTORE else "receive", place)
            self._start_program(copy, side, move, pod, token)

    def _prepare_place(self, copy: Pass, move: str, sent: Fields, token: str) -> KeptPlace:
        """Collects the facts for `kept_place`. It creates the store if that is wanted."""
        store = Store(self.kube(copy.writer.system), copy.written_claim, sent["folders_of_app"], sent["store_size"])
        name = store.ref.name
        named = sent["keep_in"]
        unusable = dict(sent["unusable"])
        if named and self._is_gone(replace(store.ref, name=named)):
            unusable[named] = f"namespace {copy.namespace} on K3s has no PVC {named}, which `keep-replaced-in` names"
        is_wanted = wanted_claim(sent["store"], named, name) == name and name not in unusable
        if is_wanted:
            self._wait_briefly(lambda: not store.kube.read(store.ref).deleting)  # it ends with the writer before this one
        if why := store.flaw() or (is_wanted and self._create_store(store, move, token)):
            unusable.setdefault(name, why)
        may_be_in_use = not sent["is_first"] and store.has_volume()
        return kept_place(sent["store"], named, name, unusable, why_full=sent["why_full"], may_be_in_use=may_be_in_use)

    def _create_store(self, store: Store, move: str, token: str) -> str:
        """Returns why the cluster refuses it, or ""."""
        try:
            if not store.exists():
                self.create(store.ref, {MADE_BY_FIELD: move, **store.content()}, part(token, "store"))
        except SendRefused as refusal:
            return refusal.message
        return ""

    def _delete_unmounted_store(self, copy: Pass, token: str) -> None:
        """Deletes the store of a writer that is about to be deleted, if no Pod can ever have written to it."""
        store = Store(self.kube(copy.writer.system), copy.written_claim)
        pod = store.kube.read(copy.writer).object
        if not copy_pods.claim_at(pod, STORED_IN):
            return
        is_new = value_at(store.kube.read(store.ref).object, MADE_BY_FIELD) == value_at(pod, MADE_BY_FIELD)
        if (is_new and self.has_written_nothing(copy)) or not store.has_volume():
            self._delete_store(store, token)

    def _delete_unused_store(self, copy: Pass, token: str) -> None:
        """Only a writer that has ended can tell that its store stays empty. A restore has ended with its last line, before its Pod says so."""
        writer = copy.writer
        store = Store(self.kube(writer.system), copy.written_claim)
        pod = store.kube.read(writer).object
        if not copy_pods.claim_at(pod, STORED_IN):
            return
        is_final = copy.name == RESTORE or value_at(pod, "status.phase") == "Succeeded"
        records = self.output(writer, CONTAINER)["records"] if is_final else ()
        if any(record.get("store_is_empty") for record in records):
            self._delete_store(store, token)

    def _delete_store(self, store: Store, token: str) -> None:
        with suppress(SendRefused):  # an empty claim is no reason to stop a rollback
            self.delete(store.ref, part(token, "unused-store"))

    def _start_program(self, copy: Pass, side: str, move: str, pod: Fields, token: str) -> None:
        key = hmac.new(self._key, f"{move} {copy.namespace}/{copy.helper}".encode(), hashlib.sha256).hexdigest()
        files = {f"data.{escape_key(name)}": text for name, text in program_files().items()}
        for kind, content in (("Secret", {"stringData.key": key}), ("ConfigMap", files), ("Pod", pod)):
            self._create_if_missing(replace(copy.pod(side), kind=kind), move, content, part(token, f"{side}-{kind}"))

    def _host_of_receiver(self, copy: Pass) -> str:
        """The address of its node; "" while it has none."""
        pod = self._read(copy.writer).object
        if failure := failure_of_pod(pod).text:
            raise SendRefused(0, "Failed", f"its Pod on {CLUSTERS[copy.writer.system]} {failure}")
        return str(value_at(pod, "status.hostIP") or "")


def copies_of(context: Context) -> Copies:
    return cast("Copies", context.system(SYSTEM))


def _helper_name(text: str) -> str:
    return f"pm-copy-{hashlib.sha256(text.encode()).hexdigest()[:10]}"


def _request_id(copy: Pass, move: str, token: str) -> str:
    """The program runs each one once, so each attempt has its own."""
    return f"{move} {copy.name} {token}"


def _request_of(sender: Mapping[str, Any] | None) -> Mapping[str, Any]:
    request: Mapping[str, Any] = json.loads(value_at(sender, REQUEST_FIELD) or "{}")
    return request


def last_start(pod: Mapping[str, Any]) -> str:
    """When the youngest of its running containers has started; "" if none runs."""
    return max((value_at(status, "state.running.startedAt") or "" for status in value_at(pod, "status.containerStatuses") or ()), default="")


def _loss(side: str, pod: Observation) -> str:
    """Why a Pod cannot go on. "": it can."""
    if pod.object is None or pod.deleting:
        return f"its Pod on {CLUSTERS[side]} was deleted"
    reason = failure_of_pod(pod.object).text or ("has ended" if is_finished(pod.object) else "")
    return f"its Pod on {CLUSTERS[side]} {reason}" if reason else ""
