"""Copies volumes from one cluster to the other. For each pass, two Pods of our own run the program in `volume_copy/`.

A pass is one object here, `Ref("copies", "Pass", NAMESPACE, "CLAIM.SENDER.PASS")`. It exists while its sender does. Each helper is created only if it
is missing, so an interrupted start can be repeated. `Helpers` are all of them, `Sender` and `Receiver` those of one side. They exist until the last
one is deleted. The pass `restore` has only one side.
"""

from __future__ import annotations

import hashlib
import hmac
import json
import shlex
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from portkey_migrate.cluster.names import FENCE, MADE_BY, MADE_BY_FIELD, WITHOUT_HELPER_PODS
from portkey_migrate.errors import SendRefused
from portkey_migrate.model import Change, Fields, Observation, Ref, escape_key, flatten, unflatten, value_at
from portkey_migrate.ports import Clock, System
from portkey_migrate.volumes.helper_pods import DEADLINE, HelperPods, part
from portkey_migrate.volumes.volume_copy import ENVIRONMENT, OTHER_VOLUME, SOURCE_IS_EMPTY, program_files
from portkey_migrate.volumes.volume_copy.tree import KEPT

SYSTEM, PASS, HELPERS, SENDER, RECEIVER = "copies", "Pass", "Helpers", "Sender", "Receiver"
#: The names of the pass immediately before the app is stopped, and of the one while it is stopped.
AGAIN, LAST = "again", "last"
#: The name of the pass that undoes an unfinished copy back.
RESTORE = "restore"
_OPTIONS = {AGAIN: ["--compare"], LAST: ["--last"]}
IMAGE = "docker.io/library/python:3.13-slim"
_PORT = 8474
_LABEL = "portkey-migrate.io/copy"
#: Annotation of a claim without files. Its value is the key of the move that may delete the files on the other side.
MAY_BE_EMPTY = "portkey-migrate.io/may-be-empty"
#: The same for a claim whose volume is not the one that the move has filled.
COPY_ANYWAY = "portkey-migrate.io/copy-anyway"
#: In the change for the rollback runbook: the fence is the quota of an earlier release.
HAS_EARLIER_FENCE = "has-earlier-fence"
_CANNOT_GO_ON = 1  # exit status of the program
_OTHER = {"source": "target", "target": "source"}


@dataclass(frozen=True)
class Pass:
    """One pass of the copy of a volume. All helpers have the same name."""

    namespace: str
    claim: str
    sender: str  # source | target
    name: str  # unique in a move

    @property
    def ref(self) -> Ref:
        return Ref(SYSTEM, PASS, self.namespace, f"{self.claim}.{self.sender}.{self.name}")

    def removal(self, kind: str) -> Change:
        """Deletes all helpers, or those of the sender."""
        return Change(replace(self.ref, kind=kind), {"exist": True}, None)

    @classmethod
    def of(cls, ref: Ref) -> Pass:
        return cls(ref.namespace, *ref.name.rsplit(".", 2))

    @property
    def receiver(self) -> str:
        return _OTHER[self.sender]

    @property
    def helper(self) -> str:
        return f"pm-copy-{hashlib.sha256(self.ref.name.encode()).hexdigest()[:10]}"

    def sides(self, kind: str = HELPERS) -> tuple[str, ...]:
        if kind == SENDER or self.name == RESTORE:
            return (self.sender,)
        return (self.receiver,) if kind == RECEIVER else (self.receiver, self.sender)

    def helpers(self, kind: str = HELPERS) -> Iterator[Ref]:
        """In the order in which they are created. The sender's Pod is the last one."""
        for side in self.sides(kind):
            for one in ("Secret", "ConfigMap", *(["Service"] if side == self.receiver else []), "Pod"):
                yield Ref(side, one, self.namespace, self.helper)

    def pod(self, side: str) -> Ref:
        return Ref(side, "Pod", self.namespace, self.helper)


class Copies(HelperPods):
    """Starts passes, shows their progress, and removes their helpers."""

    def __init__(self, systems: Mapping[str, System], clock: Clock, key: bytes) -> None:
        """`key`: of the journal. The secret of each pass is derived from it."""
        super().__init__(systems, clock)
        self._key = key

    def read(self, ref: Ref) -> Observation:
        one = Pass.of(ref)
        if ref.kind != PASS:
            left = any(self.systems[helper.system].read(helper).object is not None for helper in one.helpers(ref.kind))
            return Observation({"exist": True} if left else None)
        pod = self.systems[one.sender].read(one.pod(one.sender))
        if pod.object is None:
            return Observation(None)  # the next attempt completes the start
        status = {"phase": value_at(pod.object, "status.phase"), **self._failure(one, pod.object)}
        fields = {"metadata": {"annotations": value_at(pod.object, "metadata.annotations") or {}}, "status": status}
        return Observation(fields, pod.version, pod.uid, pod.deleting)

    def ask(self, question: str, **values: Any) -> Mapping[str, Any]:
        """`progress`: the last line that the sender of a pass has written. `pods`: the sides on which a Pod of it exists."""
        one: Pass = values["of"]
        if question == "pods":
            return {"on": [side for side in one.sides(values.get("kind", HELPERS)) if not self._is_gone(one.pod(side))]}
        if question != "progress":
            raise KeyError(question)
        line = self._last_line(one)
        return {**line, "warning": self.for_display(one.pod(one.sender), line["warning"])} if line.get("warning") else line

    def manual_commands(self, change: Change) -> Sequence[Sequence[str]]:
        one = Pass.of(change.ref)
        kubectl = {side: [*shlex.split(self.systems[side].ask("kubectl")["begins"]), "--namespace", one.namespace] for side in _OTHER}
        if change.after is None:
            return [[*kubectl[ref.system], "delete", ref.kind.lower(), ref.name, "--ignore-not-found"] for ref in one.helpers(change.ref.kind)]
        return list(_copy_by_hand(one, kubectl, has_earlier_fence=HAS_EARLIER_FENCE in change.sent_only))

    def send(self, change: Change, observed: Observation, token: str) -> str:
        one = Pass.of(change.ref)
        if change.after is None:
            for side in one.sides(change.ref.kind):
                self.scope_earlier_fence(one.pod(side), part(token, f"scope-{side}"))
            for n, ref in enumerate(one.helpers(change.ref.kind)):
                self.delete(ref, part(token, n))
            return ""
        made_by = str(change.after[MADE_BY_FIELD])
        there = {ref: self._own(ref, made_by) for ref in one.helpers()}
        receiver, sender = one.pod(one.receiver), one.pod(one.sender)
        if receiver in there and _is_useless(there[receiver]):  # the sender knows the node of this Pod
            self._replace([ref for ref in (receiver, sender) if there[ref].object is not None], token)
            there[receiver] = there[sender] = Observation(None)
        elif there[sender].object is not None and _is_useless(there[sender]):
            self._replace([sender], token)
            there[sender] = Observation(None)
        for n, ref in enumerate(there):
            if there[ref].object is None and ref.kind == "Pod":
                self.start(ref, {**change.after, **self._pod(one, ref.system, made_by, change.sent_only)}, part(token, n))
            elif there[ref].object is None:
                self.create(ref, {**change.after, **self._content(one, ref, made_by)}, part(token, n))
        return ""

    # ---- progress ----

    def _last_line(self, one: Pass, *, previous: bool = False) -> Mapping[str, Any]:
        """What the sender has written last."""
        records: Sequence[Mapping[str, Any]] = self.output(one.pod(one.sender), "copy", previous=previous)["records"]
        return records[-1] if records else {}

    def _failure(self, one: Pass, sender: Mapping[str, Any]) -> Mapping[str, Any]:
        """{problem}: why the pass cannot be completed without somebody who changes something, or "". {confirm}: an annotation that overrides it."""
        if value_at(sender, "status.phase") == "Succeeded":
            return {"problem": ""}
        if (problem := self._problem_of_pods(one, sender)) or not _has_failed(sender):
            return {"problem": problem}
        # The kubelet keeps one ended container. Right after a second failure that is the current one, and a moment later the previous one.
        errors = (self._last_line(one, previous=previous).get("error") for previous in (True, False, True))
        error = str(next(filter(None, errors), ""))
        if not error:
            return {"problem": "the program has failed, and its log cannot be read"}
        confirm = MAY_BE_EMPTY if error.startswith(SOURCE_IS_EMPTY) else COPY_ANYWAY if error.startswith(OTHER_VOLUME) else ""
        return {"problem": self.for_display(one.pod(one.sender), error), "confirm": confirm}

    def _problem_of_pods(self, one: Pass, sender: Mapping[str, Any]) -> str:
        pods = {one.sender: sender}
        if one.receiver in one.sides():
            receiver = self.systems[one.receiver].read(one.pod(one.receiver))
            if receiver.object is None or receiver.deleting:
                return f"its Pod on the {one.receiver} was deleted"
            pods[one.receiver] = receiver.object
        for side, pod in pods.items():
            if value_at(pod, "status.phase") == "Failed":
                return (
                    f"its Pod on the {side} has failed: {value_at(pod, 'status.message') or value_at(pod, 'status.reason') or 'no reason is given'}"
                )
        return ""

    # ---- helpers ----

    def _own(self, ref: Ref, made_by: str) -> Observation:
        """A helper, if it exists. One of another move could be in use, or could hold the files of an earlier pass."""
        seen = self.systems[ref.system].read(ref)
        if seen.object is not None and value_at(seen.object, MADE_BY_FIELD) != made_by:
            delete = f"{self.systems[ref.system].ask('kubectl')['begins']} -n {ref.namespace} delete {ref.kind.lower()} {ref.name}"
            raise SendRefused(0, "AlreadyExists", f"{ref} is from another move. If no other copy is running, delete it: {delete}")
        return seen

    def _replace(self, pods: Sequence[Ref], token: str) -> None:
        """Deletes the Pods of an earlier attempt."""
        for ref in pods:
            self.delete(ref, part(token, f"replace-{ref.system}"))
        for ref in pods:
            self.wait_for(partial(self._is_gone, ref), f"{ref} is not deleted")

    def _is_gone(self, ref: Ref) -> bool:
        return self.systems[ref.system].read(ref).object is None

    def _content(self, one: Pass, ref: Ref, move: str) -> Fields:
        match ref.kind:
            case "Secret":
                return {"stringData.key": hmac.new(self._key, f"{move} {one.ref.name}".encode(), hashlib.sha256).hexdigest()}
            case "ConfigMap":
                return {f"data.{escape_key(name)}": text for name, text in program_files().items()}
            case "Service":
                return flatten({"type": "NodePort", "selector": {_LABEL: one.helper}, "ports": [{"port": _PORT}]}, "spec")
        raise KeyError(ref.kind)

    def _pod(self, one: Pass, side: str, move: str, places: Fields) -> Fields:
        """`places`: by side, the fields of the Pod that decide on which node it runs, and under `options` those of the sender."""
        sends = side == one.sender and one.name != RESTORE
        if sends:
            options = [*_OPTIONS.get(one.name, ()), *places.get("options", ()), *(["--allow-empty"] if self._is_confirmed(one, move) else [])]
            arguments = ["send", "--to", self._address(one), *options]
        else:
            self.refuse_other_users(one.pod(side), one.claim)  # files that arrive replace those of the volume
            arguments = ["restore" if one.name == RESTORE else "receive"]
        mounts = [("volume", "/volume", sends), ("program", "/program/volume_copy", True), ("key", "/key", True)]
        container = {
            "name": "copy",
            "image": IMAGE,
            "workingDir": "/program",
            "command": ["python3", "-B", "-m", "volume_copy"],
            "args": ["--folder", "/volume", "--key", "/key/key", *arguments],
            "env": [{"name": name, "value": value} for name, value in ENVIRONMENT.items()],
            "volumeMounts": [{"name": name, "mountPath": path, "readOnly": read_only} for name, path, read_only in mounts],
        }
        place = dict(places.get(side) or {})
        spec = {
            "restartPolicy": "OnFailure",
            "terminationGracePeriodSeconds": 1,
            "automountServiceAccountToken": False,
            "enableServiceLinks": False,
            "containers": [container],
            "volumes": [
                {"name": "volume", "persistentVolumeClaim": {"claimName": one.claim}},
                {"name": "program", "configMap": {"name": one.helper}},
                {"name": "key", "secret": {"secretName": one.helper}},
                *place.pop("volumes", ()),
            ],
            **place,
        }
        return {f"metadata.labels.{escape_key(_LABEL)}": one.helper, **flatten(spec, "spec")}

    def _is_confirmed(self, one: Pass, move: str) -> bool:
        """Whether the operator has confirmed that the volume of the sender is the right one, although it does not look so."""
        claim = self.systems[one.sender].read(Ref(one.sender, "PersistentVolumeClaim", one.namespace, one.claim))
        return any(value_at(claim.object, f"metadata.annotations.{escape_key(key)}") == move for key in (MAY_BE_EMPTY, COPY_ANYWAY))

    def _address(self, one: Pass) -> str:
        """Where the other cluster reaches the receiver: a port of its node."""
        system = self.systems[one.receiver]

        def address() -> str:
            host = value_at(system.read(one.pod(one.receiver)).object, "status.hostIP")
            ports = value_at(system.read(Ref(one.receiver, "Service", one.namespace, one.helper)).object, "spec.ports")
            return f"{host}:{ports[0]['nodePort']}" if host and ports else ""

        return self.wait_for(address, f"the Pod {one.helper} that receives {one.claim} has no node")


def _copy_by_hand(one: Pass, kubectl: Mapping[str, Sequence[str]], *, has_earlier_fence: bool) -> Iterator[Sequence[str]]:
    """Copies the files while the app is stopped on both clusters. The checksums show whether `kubectl exec` has lost the end of the archive."""
    pod, archive = f"{one.helper}-by-hand", f"{one.claim}.tar"
    keep = f"cd /volume && old={KEPT}/by-hand-$(date +%s) && mkdir -p $old && find . -mindepth 1 -maxdepth 1 ! -name {KEPT} -exec mv -t $old {{}} +"
    mounted = {"name": "volume", "persistentVolumeClaim": {"claimName": one.claim}}
    container = {"name": pod, "image": IMAGE, "command": ["sleep", "86400"], "volumeMounts": [{"name": "volume", "mountPath": "/volume"}]}
    spec = {"activeDeadlineSeconds": DEADLINE, "containers": [container], "volumes": [mounted]}
    overrides = json.dumps({"metadata": {"annotations": {MADE_BY: "by-hand"}}, "spec": spec}, separators=(",", ":"))
    for side in (one.sender, one.receiver):
        if has_earlier_fence:
            yield [
                *kubectl[side],
                "patch",
                "resourcequota",
                FENCE,
                "--type=merge",
                "-p",
                json.dumps(unflatten(WITHOUT_HELPER_PODS), separators=(",", ":")),
            ]
        yield [*kubectl[side], "run", pod, f"--image={IMAGE}", "--restart=Never", f"--overrides={overrides}"]
        yield [*kubectl[side], "wait", "--for=condition=Ready", f"pod/{pod}", "--timeout=5m"]
    read, write = (shlex.join([*kubectl[side], "exec", *more, pod, "--"]) for side, more in ((one.sender, []), (one.receiver, ["-i"])))
    yield ["sh", "-c", f"{read} tar -C /volume -cf - . > {shlex.quote(archive)}"]
    yield [*kubectl[one.sender], "exec", pod, "--", "sh", "-c", "tar -C /volume -cf - . | sha256sum"]
    yield ["sha256sum", archive]  # continue only if both are equal
    yield ["sh", "-c", f"{write} sh -c 'cat > /tmp/archive && sha256sum /tmp/archive' < {shlex.quote(archive)}"]  # and this one too
    yield [*kubectl[one.receiver], "exec", pod, "--", "sh", "-c", f"{keep} && tar -C /volume -xpf /tmp/archive && sync"]
    for side in (one.sender, one.receiver):
        yield [*kubectl[side], "delete", "pod", pod, "--wait"]


def _is_useless(pod: Observation) -> bool:
    return pod.object is None or pod.deleting or _has_failed(pod.object)


def _has_failed(pod: Mapping[str, Any] | None) -> bool:
    """Whether a Pod was evicted, or its program has ended with an error that a restart does not change."""
    containers = value_at(pod, "status.containerStatuses") or ()
    ended_with = [value_at(one, "lastState.terminated.exitCode") for one in containers]
    return value_at(pod, "status.phase") == "Failed" or _CANNOT_GO_ON in ended_with
