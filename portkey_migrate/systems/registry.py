"""Asks a registry whether it has an image, and for which processors, without credentials (facts/talos#the-installer-image)."""

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from http import HTTPStatus
from typing import Any, NamedTuple, cast
from urllib.parse import urlencode

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import UnknownName, Unreachable
from portkey_migrate.core.model import Change, Observation, Ref
from portkey_migrate.core.ports import HttpReply, System, Transport

REGISTRY = "registry"
_TIMEOUT = 30.0  # seconds; the Image Factory builds an image when it is first asked for, and goes on if the client leaves
_MANIFESTS = (
    "application/vnd.oci.image.index.v1+json",
    "application/vnd.oci.image.manifest.v1+json",
    "application/vnd.docker.distribution.manifest.list.v2+json",
    "application/vnd.docker.distribution.manifest.v2+json",
)
_PARAMETER = re.compile(r'(\w+)=(?:"([^"]*)"|([^,\s]*))')  # of the header WWW-Authenticate
_NAME = re.compile(
    r"(?:(?P<host>(?:[\w-]+(?:\.[\w-]+)+|localhost|[\w-]+(?=:\d+/)|\[[0-9a-f:]+\])(?::\d+)?)/)?"
    r"(?P<repository>[a-z0-9][a-z0-9._-]*(?:/[a-z0-9][a-z0-9._-]*)*)(?::(?P<tag>\w[\w.-]*))?(?:@(?P<digest>[a-z0-9]+:[0-9a-f]+))?",
    re.ASCII,
)


class Image(NamedTuple):
    host: str
    repository: str
    reference: str  # a tag or a digest


def parse(name: str) -> Image | None:
    """None: it is no name of an image. One without a host is on Docker Hub."""
    found = _NAME.fullmatch(name)
    if found is None:
        return None
    host, repository = found["host"] or "docker.io", found["repository"]
    if host == "docker.io":
        host, repository = "registry-1.docker.io", repository if "/" in repository else f"library/{repository}"
    return Image(host, repository, found["digest"] or found["tag"] or "latest")


@dataclass
class Registry(System):
    """It has no objects."""

    transport: Transport
    timeout: float = _TIMEOUT
    _silent: dict[str, str] = field(default_factory=dict)  # the hosts that `architectures` does not wait for again, each with the error

    def has(self, image: Image) -> bool:
        """Raises `Unreachable` unless the answer is definite. It has a `status` if the registry has refused."""
        reply = self._of_repository(image, f"manifests/{image.reference}")
        if reply.succeeded or (reply.status == HTTPStatus.NOT_FOUND and self._is_registry(image.host)):
            return reply.succeeded
        error = Unreachable(f"{image.host} {reply.result}")
        if reply.status >= HTTPStatus.BAD_REQUEST and reply.status != HTTPStatus.NOT_FOUND:
            error.status = reply.status
        raise error

    def architectures(self, image: Image) -> frozenset[str]:
        """Those of the image's builds for Linux. An index lists them, and a single build has its own in its configuration. Raises `Unreachable`."""
        try:
            manifest = self._document(image, f"manifests/{image.reference}")
            if "manifests" in manifest:
                platforms = [entry["platform"] for entry in manifest["manifests"]]
            else:
                platforms = [self._document(image, f"blobs/{manifest['config']['digest']}")]
            return frozenset(str(platform["architecture"]) for platform in platforms if platform["os"] == "linux")
        except ValueError, KeyError, TypeError:
            raise Unreachable(f"{image.host} does not name its architectures") from None

    def _document(self, image: Image, path: str) -> Any:
        if image.host in self._silent:
            raise Unreachable(self._silent[image.host])
        reply = self._of_repository(image, path)
        if reply.succeeded:
            return json.loads(reply.body)
        if not reply.status:
            self._silent[image.host] = f"{image.host} {reply.result}"
        raise Unreachable(f"{image.host} {reply.result}")

    def _of_repository(self, image: Image, path: str) -> HttpReply:
        url = f"https://{image.host}/v2/{image.repository}/{path}"
        headers = {"Accept": ", ".join(_MANIFESTS)}
        reply = self._get(url, headers)
        if reply.status == HTTPStatus.UNAUTHORIZED and (token := self._token(image, reply.headers.get("www-authenticate", ""))):
            return self._get(url, {**headers, "Authorization": f"Bearer {token}"})
        return reply

    def _get(self, url: str, headers: Mapping[str, str]) -> HttpReply:
        """Asks twice, because one reply can be lost."""
        reply = self.transport.get(url, headers, self.timeout)
        return reply if reply.status else self.transport.get(url, headers, self.timeout)

    def _token(self, image: Image, challenge: str) -> str:
        """A token for anybody, from the service that the challenge names; "" if there is none."""
        scheme, _, rest = challenge.partition(" ")
        given = {key.lower(): quoted or plain for key, quoted, plain in _PARAMETER.findall(rest)}
        realm = given.get("realm", "")
        if scheme.lower() != "bearer" or not realm.startswith("https://"):
            return ""
        query = {"scope": given.get("scope") or f"repository:{image.repository}:pull"} | ({"service": given["service"]} if "service" in given else {})
        try:
            answer = json.loads(self._get(f"{realm}{'&' if '?' in realm else '?'}{urlencode(query)}", {}).body)
        except ValueError:
            return ""
        return str(answer.get("token") or answer.get("access_token") or "") if isinstance(answer, dict) else ""

    def _is_registry(self, host: str) -> bool:
        """Any web server answers 404, for example one that has this name in the operator's network only."""
        return self._get(f"https://{host}/v2/", {}).status in (HTTPStatus.OK, HTTPStatus.UNAUTHORIZED)

    def read(self, ref: Ref) -> Observation:
        raise UnknownName(f"a registry has no {ref.kind}")

    def send(self, change: Change, observed: Observation, token: str) -> str:
        raise UnknownName("`migrate` changes nothing in a registry")


def registry_of(context: Context) -> Registry:
    return cast("Registry", context.system(REGISTRY))
