"""A toy cluster for the Pods that copy or export a volume."""

import base64
import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from portkey_migrate.core.errors import SendRefused, Unreachable
from portkey_migrate.core.model import Change, Observation, Ref, unflatten
from portkey_migrate.systems.kube.container_log import ContainerLogs
from portkey_migrate.systems.kube.http_client import ApiReply
from tests.support.toy_system import ToySystem

APP, KEY = "notes", "pm-1a2b-3"


@dataclass
class Cluster(ToySystem, ContainerLogs):
    """A cluster that starts Pods and enforces quotas as soon as `migrate` waits."""

    side: str = ""
    log: Sequence[str] = ()
    log_status: int = 200
    secret_values: Sequence[str] = ("0", "1", "source")
    is_down: bool = False
    refusal: Callable[[Change], SendRefused | None] = lambda _: None

    def put(self, kind: str, name: str, **fields: Any) -> None:
        metadata = {"name": name, **fields.pop("metadata", {})}
        ref = next((ref for ref in self.objects if (ref.kind, ref.name) == (kind, name)), Ref(self.side, kind, APP, name))
        self.objects[ref] = ({"metadata": metadata, **fields}, "1", f"{kind}-{name}")

    def read(self, ref: Ref) -> Observation:
        if self.is_down:
            raise Unreachable(f"the {self.side} cluster does not answer")
        return super().read(ref)

    def send(self, change: Change, seen: Observation, token: str) -> str:
        if error := self.refusal(change):
            raise error
        if (change.call, change.ref.kind) == ("patch", "Pod"):  # a merge patch keeps the other annotations
            self.objects[change.ref][0]["metadata"]["annotations"] |= unflatten(change.after)["metadata"]["annotations"]
            return ""
        uid = super().send(change, seen, token)
        if (change.after or {}).get("spec.type") == "NodePort":
            self.objects[change.ref][0]["spec"]["ports"] = [{"port": 8474, "nodePort": 30001}]
        return uid

    def list(self, kind: str, namespace: str = "") -> tuple[Sequence[Mapping[str, Any]], str]:
        return [
            {**one, "metadata": {"name": ref.name, "namespace": APP, **one.get("metadata", {})}}
            for ref, (one, _, _) in self.objects.items()
            if ref.kind == kind
        ], ""

    def kubectl(self):
        return ("kubectl", "--context", self.side)

    def read_request(self, method, path, what, query, body):
        """Answers a dry run."""
        error = self.refusal(Change(Ref(self.side, body["kind"], APP, body["metadata"]["name"]), None, body))
        return ApiReply(error.status, json.dumps({"message": error.message}).encode()) if error else ApiReply(201, b"{}")

    def get_once(self, path, what, query, timeout):
        """Answers the requests for a log, and for the Secrets whose values are masked in it."""
        if path.endswith("/secrets"):
            data = {str(number): base64.b64encode(value.encode()).decode() for number, value in enumerate(self.secret_values)}
            return ApiReply(200, json.dumps({"items": [{"data": data}]}).encode())
        return ApiReply(self.log_status, "\n".join(self.log_of(path.split("/")[-2])[-int(query["tailLines"]) :]).encode())

    def log_of(self, pod):
        return self.log

    def run(self) -> None:
        for one, _, _ in self.objects.values():
            if "hard" in one.get("spec", {}):
                one["status"] = {"hard": dict(one["spec"]["hard"]), "used": {"pods": "0"}}
            if "containers" in one.get("spec", {}):
                one["spec"].setdefault("nodeName", "node")
                one.setdefault("status", {"phase": "Running", "hostIP": "192.168.1.20"})
