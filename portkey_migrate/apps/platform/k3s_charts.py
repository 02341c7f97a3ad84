"""The Helm command that does what a HelmChart of K3s did. A move records it, because the HelmChart ends with K3s, and its file is on a server."""

import re
from collections.abc import Iterable, Iterator, Mapping

from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.tasks import Words
from portkey_migrate.inspection.assignment.deployers import K3S_CHART
from portkey_migrate.inspection.assignment.objects import Object

#: Without a login, a token, or a variable of K3s for its own file server.
_PUBLIC_ADDRESS = re.compile(r"(https?|oci)://[^@?%{}\s]+")


def helm_commands(deployers: Iterable[ObjectKey], objects: Mapping[ObjectKey, Object]) -> Iterator[Words]:
    """They have no values, which can be secret. There is none for a chart that only K3s has."""
    for key in deployers:
        spec = (objects[key].get("spec") or {}) if key.kind == K3S_CHART else {}
        chart, repository = str(spec.get("chart") or ""), str(spec.get("repo") or "")
        if spec.get("chartContent") or not chart or not _PUBLIC_ADDRESS.fullmatch(repository or chart):
            continue
        origin = ("--repo", repository) if repository else ()
        version = ("--version", str(spec["version"])) if spec.get("version") else ()
        place = ("--namespace", spec.get("targetNamespace") or key.namespace, "--create-namespace")
        yield ("helm", "upgrade", "--install", key.name, chart, *origin, *version, *place, "--kube-context", "{target}")
