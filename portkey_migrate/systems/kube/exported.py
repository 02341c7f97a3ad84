"""After K3s has ended, reads of its objects are answered from an export, so the steps that copy them to Talos work as before.

An export contains the values of Secrets. It exists only in memory and in an encrypted repository.
"""

import json
from collections.abc import Callable, Mapping
from dataclasses import asdict, dataclass, replace
from http import HTTPStatus
from typing import Any, NoReturn
from urllib.parse import unquote

from portkey_migrate.core.errors import SendRefused, Unreachable
from portkey_migrate.core.hints import Hint
from portkey_migrate.core.model import Change, Observation, value_at
from portkey_migrate.systems.earlier_releases.exports import with_kinds
from portkey_migrate.systems.kube import journal_secrets
from portkey_migrate.systems.kube.api import Kube
from portkey_migrate.systems.kube.catalog import Kind, ServedKinds
from portkey_migrate.systems.kube.http_client import ApiReply
from portkey_migrate.systems.kube.listings import PASSING, list_everything

_KINDS = "/kinds"  # the key of the list of kinds; no API has this path
_CERTIFICATES = "/certificates"


def export(kube: Kube, certificates: Mapping[str, Any] | None = None, may_lack: Callable[[str], bool] = lambda _: False) -> str:
    """The version, the kinds and all objects of a cluster, as JSON: path → content. Raises `SendRefused` if a kind cannot be listed.

    `certificates`: those that Traefik keeps in files. `may_lack`: whether the export is complete without a key of `Listing.unread`.
    """
    listing = list_everything(kube, without=PASSING, keep=lambda _, item: item)
    if lacking := sorted(name for name in listing.unread if not may_lack(name)):
        why = "; ".join(f"{name}: {listing.unread[name]}" for name in lacking)
        is_forbidden = "forbidden" in listing.unread.values()
        fix = "`migrate roles` prints the role that may list them" if is_forbidden else "Start the component that serves them, or remove its API"
        raise SendRefused(0, "Incomplete", f"K3s does not list all of its objects ({why}). {fix}")
    kinds = [replace(kube.catalog.remembered(name), verbs=listing.kinds[name].verbs) for name in listing.objects]
    saved = {
        "/version": kube.get("/version", "its version").json,
        _KINDS: [asdict(replace(kind, versions=kind.versions[:1])) for kind in kinds],
        _CERTIFICATES: certificates or {},
        **{kind.path(): [item for item in listing.objects[kind.name] if not _has_journal(kind, item)] for kind in kinds},
    }
    return json.dumps(saved, separators=(",", ":"))


def _has_journal(kind: Kind, item: Mapping[str, Any]) -> bool:
    """The copy of the journal contains the previous export, so each export would be larger than the last."""
    return journal_secrets.holds_a_copy(kind.name, item["metadata"].get("namespace", ""), item["metadata"]["name"])


class ExportedKube(Kube):
    """Answers reads from an export, and refuses everything else."""

    has_ended = True  # read by `Context.sides`
    is_export = True  # read by `Context.has_objects_of_k3s`

    def use(self, text: str) -> ExportedKube:
        self._saved: Mapping[str, Any] = with_kinds(json.loads(text), _KINDS)
        return self

    def certificates(self) -> Mapping[str, Any]:
        return dict(self._saved.get(_CERTIFICATES, {}))

    def _discover(self, group: str | None) -> ServedKinds:
        kinds = [Kind(**{**kind, "versions": tuple(kind["versions"]), "verbs": tuple(kind["verbs"])}) for kind in self._saved[_KINDS]]
        return ServedKinds({kind.name: kind for kind in kinds})

    def read_request(self, method: str, path: str, what: str, *, query: Mapping[str, str] | None = None, **_: Any) -> ApiReply:
        if method != "GET":
            self._refuse(what)
        if path == "/version":
            return _reply(HTTPStatus.OK, self._saved[path])
        front, namespace, kind, name = _split(path)
        items = self._saved.get(f"{front}{kind}")
        if items is None:
            return _reply(HTTPStatus.NOT_FOUND, {"kind": "Status"})
        found = [one for one in items if namespace in ("", one["metadata"].get("namespace", "")) and _selected(one, query or {})]
        if not name:
            return _reply(HTTPStatus.OK, {"items": found, "metadata": {}})
        one = next((one for one in found if one["metadata"]["name"] == name), None)
        return _reply(HTTPStatus.OK, one) if one is not None else _reply(HTTPStatus.NOT_FOUND, {"kind": "Status", "details": {"name": name}})

    def get_unchecked(self, path: str, what: str, query: Mapping[str, str] | None = None, timeout: float = 0.0) -> ApiReply:
        self._refuse(what)

    def watch(self, kind: str, namespace: str, since: str, timeout: float) -> None:
        """Nothing changes any more."""
        self._clock.sleep(timeout)

    def send(self, change: Change, seen: Observation, token: str) -> str:
        self._refuse(str(change.ref))

    def _refuse(self, what: str) -> NoReturn:
        raise Unreachable("K3s is decommissioned", why=what, hint=Hint("migrate rollback all", "starts K3s again"))


def _split(path: str) -> tuple[str, str, str, str]:
    """The path of all objects of a kind in two parts, the namespace, and the name."""
    parts = [unquote(part) for part in path.strip("/").split("/")]
    size = 2 if parts[0] == "api" else 3
    front, rest = "/" + "/".join(parts[:size]), parts[size:]
    namespace = ""
    if rest[0] == "namespaces" and len(rest) > 2:  # noqa: PLR2004 (a Namespace itself has only a name)
        namespace, rest = rest[1], rest[2:]
    return front, namespace, f"/{rest[0]}", rest[1] if len(rest) > 1 else ""


def _selected(one: Mapping[str, Any], query: Mapping[str, str]) -> bool:
    """Whether an object matches the selectors, which compare single fields and labels."""
    labels = one["metadata"].get("labels") or {}
    for selector, of in (("fieldSelector", lambda key: value_at(one, key)), ("labelSelector", labels.get)):
        for term in filter(None, query.get(selector, "").split(",")):
            key, _, wanted = term.partition("=")
            if (str(of(key.removesuffix("!"))) == wanted) == key.endswith("!"):
                return False
    return True


@dataclass(frozen=True)
class _Saved(ApiReply):
    """A reply that does not have to be parsed again."""

    content: Any = None

    @property
    def json(self) -> Any:
        return self.content


def _reply(status: int, content: Any) -> ApiReply:
    return _Saved(status, b"", content=content)
