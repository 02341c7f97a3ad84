"""Reads the output of `helm template`. It has the values of Secrets, so it stays in memory, and those are replaced before it leaves here."""

import base64
import re
from collections.abc import Callable, Iterator, Mapping
from typing import Any, NamedTuple

import yaml

from portkey_migrate.core.cluster.managed_fields import Object
from portkey_migrate.core.errors import Blocked
from portkey_migrate.systems import helm_yaml

_SEPARATOR = re.compile(r"^---[ \t]*$", re.MULTILINE)
_SOURCE = re.compile(r"^# Source: (.*)$", re.MULTILINE)
_OF_THE_FOLDER = re.compile(r"[^/]+(/charts/[^/]+)*/crds/")
_HOOK = "helm.sh/hook"


class RenderedObject(NamedTuple):
    manifest: Object
    is_of_the_folder: bool = False  # a definition in `crds`. Helm creates it first, and does not own it
    has_certificate: bool = False  # of a Secret

    @property
    def is_hook(self) -> bool:
        return _HOOK in (self.manifest["metadata"].get("annotations") or {})

    @property
    def is_owned(self) -> bool:
        return not (self.is_of_the_folder or self.is_hook)


def objects_in(output: str, masked: Callable[[Object], Object]) -> list[RenderedObject]:
    """`masked` replaces the values of a Secret. Raises `Blocked`, and never quotes the output."""
    objects = []
    source = ""
    for text in _SEPARATOR.split(output)[1:]:  # Helm begins with what it has downloaded
        source = found[1] if (found := _SOURCE.search(text)) else source
        for manifest in _manifests(text, source):
            if manifest["kind"] == "Secret":
                secret = _as_stored(manifest)
                objects.append(RenderedObject(masked(secret), has_certificate=any(map(_is_pem, secret["data"].values()))))
            else:
                objects.append(RenderedObject(manifest, is_of_the_folder=bool(_OF_THE_FOLDER.match(source))))
    return objects


def _manifests(text: str, source: str) -> Iterator[Object]:
    try:
        document = helm_yaml.document(text)
    except yaml.YAMLError, ValueError:
        raise Blocked(f"what Helm has rendered from {source} cannot be read") from None
    is_list = isinstance(document, Mapping) and str(document.get("kind")).endswith("List") and "items" in document
    for manifest in document["items"] or () if is_list else [document]:
        if isinstance(manifest, Mapping) and manifest.get("kind") and (manifest.get("metadata") or {}).get("name"):
            # A template can leave `annotations:` or `labels:` empty, which no API server returns.
            yield {**manifest, "metadata": {field: value for field, value in manifest["metadata"].items() if value is not None}}


def _as_stored(secret: Object) -> dict[str, Any]:
    """The API server moves `stringData` into `data`, and ignores line breaks in base64."""
    data = {name: "".join(str(value).split()) for name, value in (secret.get("data") or {}).items() if value}
    data |= {name: base64.b64encode(str(text).encode()).decode() for name, text in (secret.get("stringData") or {}).items() if text}
    return {**secret, "data": data}


def _is_pem(stored: str) -> bool:
    return stored.startswith(base64.b64encode(b"-----BEGI").decode())
