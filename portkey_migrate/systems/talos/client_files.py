"""Reads when the credentials in the private folder end, and gives `talosconfig` its endpoints."""

import base64
from collections.abc import Sequence
from datetime import date
from pathlib import Path
from typing import Any

from cryptography import x509

from portkey_migrate.core import yaml_writer
from portkey_migrate.core.model import value_at
from portkey_migrate.systems.talos.api import KUBECONFIG
from portkey_migrate.systems.talos.documents import documents_in
from portkey_migrate.systems.talos.talosctl import SECRETS, TALOSCONFIG


def certificate_ends(folder: Path) -> dict[str, date | None]:
    """By the name of the file. None: it has no certificate that can be read."""
    secrets, talosconfig, kubeconfig = (_read(folder / name) for name in (SECRETS, TALOSCONFIG, KUBECONFIG))
    user = next(iter(kubeconfig.get("users") or ()), None)
    return {
        SECRETS: _end(value_at(secrets, "certs.os.crt")),
        TALOSCONFIG: _end(_context(talosconfig).get("crt")),
        KUBECONFIG: _end(value_at(user, "user.client-certificate-data")),
    }


def with_endpoints(file: Path, control_planes: Sequence[str]) -> str:
    """The text of a `talosconfig` with these endpoints; "" if it needs no change. Only a list that an earlier run can have written is extended."""
    talosconfig = _read(file)
    context = _context(talosconfig)
    if not context or (context.get("endpoints") or []) not in (list(control_planes[:count]) for count in range(len(control_planes))):
        return ""
    context["endpoints"] = list(control_planes)
    return yaml_writer.document(talosconfig)


def _read(file: Path) -> dict[str, Any]:
    return next(iter(documents_in(file)), {})


def _context(talosconfig: dict[str, Any]) -> dict[str, Any]:
    """The one context that `migrate` has made. Empty if the owner has merged those of other clusters into the file."""
    contexts = list((talosconfig.get("contexts") or {}).values())
    return contexts[0] if len(contexts) == 1 else {}


def _end(encoded: object) -> date | None:
    try:
        return x509.load_pem_x509_certificate(base64.b64decode(str(encoded))).not_valid_after_utc.date()
    except ValueError:
        return None
