"""What Helm stores about a release: JSON, compressed, and encoded twice. Its Secret belongs to the namespace of the release.

Reproduces facts/platform-components#helm.
"""

import base64
import gzip
import json
from collections.abc import Iterable
from datetime import UTC, datetime

from portkey_migrate.lab.objects.kinds import KINDS
from portkey_migrate.lab.objects.store import Object

TYPE = "helm.sh/release.v1"
_LAB = "lab"  # the chart as this lab understands it


def rendered(name: str, version: str, objects: Iterable[Object] = ()) -> Object:
    """A chart without dependencies that renders these objects, as a release stores it."""
    return {"name": name, "version": version, "parts": [], "own": list(objects)}


def secret(name: str, namespace: str, revision: int, status: str, chart: Object, objects: Iterable[Object], updated: float) -> Object:
    """The Secret of one revision of a release."""
    text = "".join(f"---\n# Source: {chart['name']}/templates/{KINDS[one['kind']].singular}.yaml\n{json.dumps(one)}\n" for one in objects)
    time = datetime.fromtimestamp(updated, UTC).isoformat()
    release = {
        "name": name, "namespace": namespace, "version": revision, "config": {}, "manifest": text,
        "info": {"status": status, "first_deployed": time, "last_deployed": time, "description": ""},
        "chart": {"metadata": {"name": chart["name"], "version": chart["version"], "apiVersion": "v2"}, "values": {}},
        _LAB: {"chart": chart, "updated": updated},
    }  # fmt: skip
    packed = base64.b64encode(gzip.compress(json.dumps(release, sort_keys=True).encode(), mtime=0))
    labels = {"name": name, "owner": "helm", "status": status, "version": str(revision)}
    metadata = {"name": f"sh.helm.release.v1.{name}.v{revision}", "namespace": namespace, "labels": labels}
    return {"kind": "Secret", "metadata": metadata, "type": TYPE, "data": {"release": base64.b64encode(packed).decode()}}


def revisions(secrets: Iterable[Object], name: str) -> list[Object]:
    """The Secrets of a release among those of its namespace, oldest first. Without a name, those of all releases."""
    own = [secret for secret in secrets if secret.get("type") == TYPE and name in ("", secret["metadata"]["labels"]["name"])]
    return sorted(own, key=lambda secret: int(secret["metadata"]["labels"]["version"]))


def content(secret_object: Object) -> Object:
    """The chart of a stored release and the time of its last change, for this lab's own `helm`."""
    packed = base64.b64decode(base64.b64decode(secret_object["data"]["release"]))
    release: Object = json.loads(gzip.decompress(packed))
    return dict(release[_LAB])
