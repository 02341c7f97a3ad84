"""A cluster that can be changed, and whose controllers work at once."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from portkey_migrate.core.model import Change, Observation, Ref, value_at
from portkey_migrate.systems.kube import secret
from tests.support.toy_system import ToySystem


@dataclass
class Cluster(ToySystem):
    """`failing`: names of Pods that end with an error. `content`: what was written to each volume."""

    side: str = "target"
    source: Cluster | None = None  # from which it gets the content of a copy
    failing: set[str] = field(default_factory=set)
    content: dict[str, str] = field(default_factory=dict)
    images: set[str] = field(default_factory=set)  # the images in Ceph, each with the name of its volume

    def put(self, kind: str, namespace: str, name: str, **rest: Any) -> None:
        metadata = {"name": name, "namespace": namespace, **rest.pop("metadata", {})}
        manifest = {"apiVersion": "v1", "kind": kind, "metadata": metadata, **rest}
        self.objects[Ref(self.side, kind, namespace, name)] = (manifest, "1", f"{kind}-{namespace}-{name}")

    def get(self, kind: str, namespace: str, name: str) -> Any:
        return self.objects[Ref(self.side, kind, namespace, name)][0]

    def list(self, kind: str, namespace: str = "") -> tuple[Sequence[Mapping[str, Any]], str]:
        return [obj for ref, (obj, _, _) in self.objects.items() if ref.kind == kind and namespace in ("", ref.namespace)], str(self.serial)

    def kubectl(self):
        return ("kubectl", "--context", self.side)

    def kind(self, name):
        return name

    def can_i(self, **_request):
        return {"allowed": True}

    def digest(self, kind, namespace, name, annotations):
        return secret.resource_digest(b"key", self.read(Ref(self.side, kind, namespace, name)).object, annotations)

    def mac(self, text):
        return secret.mac(b"key", text)

    def _with_content(self, change: Change) -> Change:
        fields = dict(change.sent_only)
        original = self.source.get(change.ref.kind, change.ref.namespace, change.ref.name)
        content = secret.filled_resource(b"key", fields.pop("copy-content"), original, fields.pop("copy-of"))
        return replace(change, sent_only={path: value for path, value in (content | fields).items() if value is not None})

    def _apply(self, change: Change, seen: Observation, token: str) -> bool:
        if "copy-of" in change.sent_only:
            identity = {"kind": change.ref.kind, "metadata.name": change.ref.name, "metadata.namespace": change.ref.namespace}
            change = replace(change, sent_only={**change.sent_only, **identity})
        if "copy-content" in change.sent_only:
            change = self._with_content(change)
        if change.call == "create" and change.after is not None:  # the toy ignores the fields that are only sent
            change = replace(change, after={**change.after, **change.sent_only})
        old = self._observation(change.ref).object
        if not super()._apply(change, seen, token):
            return False
        name = change.ref.name
        if change.call == "create":
            self._created(change.ref, self.objects[change.ref][0])
        elif change.ref.kind == "PersistentVolumeClaim" and change.call == "delete":
            volume = self.objects[Ref(self.side, "PersistentVolume", "", value_at(old, "spec.volumeName"))][0]
            if value_at(volume, "spec.persistentVolumeReclaimPolicy") == "Delete":
                del self.objects[Ref(self.side, "PersistentVolume", "", f"pv-{name}")]
                self.images.remove(f"pv-{name}")
        return True

    def _created(self, ref: Ref, obj: dict[str, Any]) -> None:
        name = ref.name
        if ref.kind == "PersistentVolumeClaim":
            obj["spec"]["volumeName"] = f"pv-{name}"
            self.put("PersistentVolume", "", f"pv-{name}", spec={"persistentVolumeReclaimPolicy": "Retain"})
            self.images.add(f"pv-{name}")
            self.content[name] = self.content.get(str(value_at(obj, "spec.dataSource.name")), "")
        elif ref.kind == "VolumeSnapshot":
            self.content[name] = self.content[value_at(obj, "spec.source.persistentVolumeClaimName")]
            obj["status"] = {"readyToUse": True}
        elif ref.kind == "Pod":
            claim = obj["spec"]["volumes"][0]["persistentVolumeClaim"]["claimName"]
            program, text, *_ = obj["spec"]["containers"][0]["command"][2].replace("-x ", "").split()
            if program == "echo":
                self.content[claim] = text
            succeeded = name not in self.failing and self.content[claim] == text
            obj["status"] = {"phase": "Succeeded" if succeeded else "Failed"}
