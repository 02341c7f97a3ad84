"""Asks a cluster whether it would accept a claim."""

from collections.abc import Mapping
from http import HTTPStatus
from typing import Any

from portkey_migrate.core.model import Ref, value_at
from portkey_migrate.systems.kube.catalog import url
lazy from portkey_migrate.systems.kube.api import Kube


def refusal_of_claim(kube: Kube, ref: Ref, spec: Mapping[str, Any]) -> str:
    """Creates a claim as a dry run. Returns why a role, a quota or a rule refuses it, or ""."""
    claim = {"apiVersion": "v1", "kind": ref.kind, "metadata": {"name": ref.name}, "spec": spec}
    reply = kube.read_request("POST", url(ref.kind, ref.namespace), "a dry run of a PVC", query={"dryRun": "All"}, body=claim)
    return str(value_at(reply.json, "message") or reply.status) if reply.status >= HTTPStatus.BAD_REQUEST else ""
