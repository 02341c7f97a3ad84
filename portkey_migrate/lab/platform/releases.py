"""What Helm stores about a release: JSON, compressed, and encoded twice. Its Secret belongs to the namespace of the release.

Reproduces facts/platform-components#helm.
"""

from __future__ import annotations

import base64
import gzip
import json
from collections.abc import Iterable
from datetime import UTC, datetime
from typing import Any, NamedTuple, Protocol

from portkey_migrate.lab.objects.kinds import KINDS

Object = dict[str, Any]
TYPE = "helm.sh/release.v1"
_LAB = "lab"  # the chart as this lab understands it


class Chart(Protocol):
    """A chart, as far as a release stores it."""

    @property
    def name(self) -> str: ...
    @property
    def version(self) -> str: ...
    @property
    def content(self) -> Object: ...


class Rendered(NamedTuple):
    """A chart with the objects that it renders."""

    name: str
    version: str
    objects: list[Object]

    @property
    def content(self) -> Object:
        return {"name": self.name, "version": self.version, "parts": [], "own": self.objects}


def secret(name: str, namespace: str, revision: int, status: str, chart: Chart, objects: Iterable[Object], updated: float) -> Object:
    """The Secret of one revision of a release."""
    text = "".join(f"---\n# Source: {chart.name}/templates/{KINDS[one['kind']].singular}.yaml\n{json.dumps(one)}\n" for one in objects)
    time = datetime.fromtimestamp(updated, UTC).isoformat()
    release = {
        "name": name, "namespace": namespace, "version": revision, "config": {}, "manifest": text,
        "info": {"status": status, "first_deployed": time, "last_deployed": time, "description": ""},
        "chart": {"metadata": {"name": chart.name, "version": chart.version, "apiVersion": "v2"}, "values": {}},
        _LAB: {"chart": chart.content, "updated": updated},
    }  # fmt: skip
    packed = base64.b64encode(gzip.compress(json.dumps(release, sort_keys=True).encode(), mtime=0))
    labels = {"name": name, "owner": "helm", "status": status, "version": str(revision)}
    metadata = {"name": f"sh.helm.release.v1.{name}.v{revision}", "namespace": namespace, "labels": labels}
    return {"kind": "Secret", "metadata": metadata, "type": TYPE, "data": {"release": base64.b64encode(packed).decode()}}


def revisions(secrets: Iterable[Object], name: str) -> list[Object]:
    """The Secrets of a release among those of its namespace, oldest first."""
    own = [secret for secret in secrets if secret.get("type") == TYPE and secret["metadata"]["labels"]["name"] == name]
    return sorted(own, key=lambda secret: int(secret["metadata"]["labels"]["version"]))


def content(secret_object: Object) -> Object:
    """The chart of a stored release and the time of its last change, for this lab's own `helm`."""
    packed = base64.b64decode(base64.b64decode(secret_object["data"]["release"]))
    release: Object = json.loads(gzip.decompress(packed))
    return dict(release[_LAB])
