"""The one way to read a workload, for each rule that recognises something by an image, a name or a setting.

A program is a container with all that it is told: its command line, its variables and its mounted files, whether they stand in the spec, in a
ConfigMap or in a Secret. Its texts can hold passwords, so a rule prints only what it has recognised.
"""

import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from portkey_migrate.core.model import value_at

Spec = Mapping[str, Any]
#: The entries of a ConfigMap or a Secret beside the Pods, by kind and name. A Secret has no values, but what they mention, or their HMACs.
Entries = Callable[[str, str], Mapping[str, str]]

_FIELDS = {"ConfigMap": "configMap", "Secret": "secret"}
_REFERENCE = re.compile(r"(?<!\$)\$\(([\w.-]+)\)")
_ENDING_VOLUMES = {"emptyDir", "configMap", "secret", "projected", "downwardAPI", "ephemeral", "image", "csi"}


def no_entries(_kind: str, _name: str) -> Mapping[str, str]:
    """For a rule that needs only the spec."""
    return {}


def image_name(image: str) -> str:
    """The name of an image without its tag and digest. K3s' prefix for its copies of other projects' images is removed."""
    folder, slash, last = image.partition("@")[0].lower().rpartition("/")
    return f"{folder}{slash}{last.partition(':')[0].removeprefix('mirrored-')}"


@dataclass(frozen=True, repr=False)
class Program:
    """One container of the Pods that have the spec `pods`."""

    spec: Spec
    pods: Spec
    entries: Entries = no_entries
    is_init: bool = False  # it is among the `initContainers`, which a sidecar can be too

    @property
    def name(self) -> str:
        return str(self.spec.get("name", ""))

    @property
    def image(self) -> str:
        return str(self.spec.get("image", ""))

    @property
    def short_image(self) -> str:
        """`redis` for `docker.io/library/redis:8`."""
        return image_name(self.image).rpartition("/")[2]

    @property
    def keeps_running(self) -> bool:
        """Whether it runs as long as its Pod. An init container with the image of a server usually only waits for one."""
        return not self.is_init or self.spec.get("restartPolicy") == "Always"

    @property
    def written_words(self) -> list[str]:
        """Its command and arguments as the spec has them."""
        return [str(word) for word in (*(self.spec.get("command") or ()), *(self.spec.get("args") or ()))]

    @property
    def words(self) -> list[str]:
        """Its command and arguments, with each `$(VARIABLE)` replaced that is known."""
        words = self.written_words
        variables = self.variables if any("$(" in word for word in words) else {}
        return [_expanded(word, variables) for word in words]

    @property
    def environments(self) -> list[tuple[str, str]]:
        """The kind and name of each ConfigMap and Secret from which it takes all variables."""
        found = []
        for source in self.spec.get("envFrom") or ():
            found += [(kind, reference.get("name", "")) for kind, reference in _references(source, "Ref")]
        return found

    @property
    def variables(self) -> dict[str, str]:
        """The variables whose values are known. As in Kubernetes, a later one replaces an earlier one."""
        found: dict[str, str] = {}
        for source in self.spec.get("envFrom") or ():
            for kind, reference in _references(source, "Ref"):
                found |= {f"{source.get('prefix', '')}{key}": text for key, text in self.entries(kind, reference.get("name", "")).items()}
        for variable in self.spec.get("env") or ():
            text = self._value_from(variable["valueFrom"]) if variable.get("valueFrom") else _expanded(str(variable.get("value", "")), found)
            if text is None:
                found.pop(variable["name"], None)
            else:
                found[variable["name"]] = text
        return found

    @property
    def files(self) -> list[str]:
        """The content of each file that it gets from a ConfigMap or a Secret."""
        mounted = {mount.get("name") for mount in self.spec.get("volumeMounts") or ()}
        found: list[str] = []
        for volume in (volume for volume in self.pods.get("volumes") or () if volume.get("name") in mounted):
            for source in (volume, *(value_at(volume, "projected.sources") or ())):
                found += self._files_from(source)
        return found

    @property
    def texts(self) -> list[str]:
        """All its settings."""
        return [*self.words, *self.variables.values(), *self.files]

    @property
    def lasting_folders(self) -> list[str]:
        """Where it mounts volumes that outlast its Pod. A mount without a volume in the spec is a claim of a StatefulSet."""
        ending = {volume["name"] for volume in self.pods.get("volumes") or () if _ENDING_VOLUMES & volume.keys()}
        return [str(mount.get("mountPath")) for mount in self.spec.get("volumeMounts") or () if mount.get("name") not in ending]

    def has_variable(self, name: str) -> bool:
        """Also if its value is not known."""
        return any(variable["name"] == name for variable in self.spec.get("env") or ()) or name in self.variables

    def _value_from(self, source: Spec) -> str | None:
        for kind, reference in _references(source, "KeyRef"):
            return self.entries(kind, reference.get("name", "")).get(reference.get("key", ""))
        return None

    def _files_from(self, source: Spec) -> Iterator[str]:
        for kind, reference in _references(source):
            chosen = {item["key"] for item in reference.get("items") or ()}
            entries = self.entries(kind, reference.get("name") or reference.get("secretName", ""))
            yield from (text for key, text in entries.items() if key in chosen or not chosen)


def programs_of(pods: Spec, entries: Entries = no_entries) -> list[Program]:
    """Each container of Pods with this spec. The init containers come last."""
    return [
        *(Program(spec, pods, entries) for spec in pods.get("containers") or ()),
        *(Program(spec, pods, entries, is_init=True) for spec in pods.get("initContainers") or ()),
    ]


def running_programs(pods: Spec, entries: Entries = no_entries) -> list[Program]:
    """The containers that run as long as their Pod, with both kinds of sidecars."""
    return [program for program in programs_of(pods, entries) if program.keeps_running]


def _references(source: Spec, suffix: str = "") -> Iterator[tuple[str, Spec]]:
    return ((kind, reference) for kind, field in _FIELDS.items() if (reference := source.get(f"{field}{suffix}")))


def _expanded(text: str, variables: Mapping[str, str]) -> str:
    return _REFERENCE.sub(lambda reference: variables.get(reference[1], reference[0]), text)
