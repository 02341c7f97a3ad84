"""Reads one context of a kubeconfig: the address of the cluster, its CA and the credentials.

The `kubernetes` library writes client certificates and keys to temporary files, which stay on the disk if the process is killed. Here they stay in
memory (docs/decisions/0016).
"""

from __future__ import annotations

import base64
import hashlib
import os
import re
import ssl
import threading
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any

from kubernetes.config.config_exception import ConfigException
from kubernetes.config.dateutil import parse_rfc3339
from kubernetes.config.exec_provider import ExecProvider
from kubernetes.config.kube_config import ConfigNode, KubeConfigMerger
from urllib3.util import create_urllib3_context

from portkey_migrate.errors import NoKubeconfig, Usage
from portkey_migrate.ports import Clock
from portkey_migrate.systems.local.credential_files import require_private

RENEW_BEFORE = timedelta(minutes=5)  # credentials are renewed this long before they expire
RENEW_INTERVAL = timedelta(seconds=30)  # the shortest time between two attempts, because a plugin can take seconds
_TOKEN_FILE = timedelta(minutes=6)  # minus RENEW_BEFORE: a token file is read again after a minute, as kubectl does
_NOEXEC_SEAL = 0x0008  # MFD_NOEXEC_SEAL in linux/memfd.h; `os` does not define it
_PRIVATE_FILES = ("client-key", "tokenFile")
_PEM = re.compile(r"-----BEGIN CERTIFICATE-----(.+?)-----END CERTIFICATE-----", re.DOTALL)


@dataclass(frozen=True)
class Credentials:
    """What authenticates a request."""

    authorization: str = field(default="", repr=False)  # the header
    certificate: str = field(default="", repr=False)  # PEM of the client certificate, then of its key
    expires: datetime | None = None  # None: unknown, or never


class Access:
    """The access to one cluster, as its kubeconfig says. It is thread-safe."""

    def __init__(self, kubeconfig: str, context: str, clock: Clock, *, unverified: bool = False) -> None:
        """`unverified`: accepts a server whose identity is not verified by TLS. By default, it is refused before anything is sent."""
        self._where, self._clock = f"context {context} of {kubeconfig}", clock
        try:
            merged = KubeConfigMerger(kubeconfig).config
            named = merged["contexts"].get_with_name(context)["context"]
            cluster = merged["clusters"].get_with_name(named["cluster"])
            user = merged["users"].get_with_name(named["user"]) if named.safe_get("user") else ConfigNode("user", {}, cluster.path)
        except (ConfigException, KeyError, TypeError, AttributeError):
            raise NoKubeconfig(f"{self._where} cannot be used", hint="kubectl config get-contexts") from None
        self._cluster: Mapping[str, Any] = cluster.value.get("cluster") or {}
        self._user: Mapping[str, Any] = user.value.get("user") or {}
        self._folder = Path(user.path).absolute().parent  # relative paths are relative to the file that contains them
        self.server = str(self._cluster.get("server") or "").rstrip("/")
        self.proxy = str(self._cluster.get("proxy-url") or "")
        self.tls_server_name = str(self._cluster.get("tls-server-name") or "")
        self.verified = self.server.lower().startswith("https://") and not self._cluster.get("insecure-skip-tls-verify")
        if not (self.verified or unverified):
            how = "insecure-skip-tls-verify is set" if self.server.startswith("https://") else "it does not use TLS"
            raise NoKubeconfig(
                f"the identity of the server of context {context} is not verified: {how} ({self.server or 'no address'})",
                why="another server could get your credentials. Set its CA as certificate-authority-data, or accept the risk",
                hint="migrate pin --replace --insecure-skip-tls-verify",
            )
        self._authority = self._text(self._cluster, "certificate-authority", Path(cluster.path).absolute().parent)
        self._lock = threading.Lock()
        self._credentials = self._sign_in()
        self._last_attempt, self._rejected = clock.now(), False
        self._tls: tuple[str, ssl.SSLContext] | None = None

    @property
    def ca_sha256(self) -> str:
        """SHA-256 of all CA certificates in the kubeconfig (DER). "": it contains none, or the server is not verified."""
        found = _PEM.findall(self._authority) if self.verified else []
        return hashlib.sha256(b"".join(base64.b64decode("".join(one.split())) for one in found)).hexdigest() if found else ""

    @property
    def renewable(self) -> bool:
        """Whether signing in again can return other credentials."""
        return bool(self._user.get("exec") or self._user.get("tokenFile"))

    def credentials(self) -> Credentials:
        """The credentials for the next request. They are renewed before they expire. If that fails, the old ones are used until they expire."""
        with self._lock:
            expires = self._credentials.expires
            if self._rejected or (expires is not None and self._clock.now() >= max(expires - RENEW_BEFORE, self._last_attempt + RENEW_INTERVAL)):
                self._last_attempt = self._clock.now()
                try:
                    self._credentials, self._rejected = self._sign_in(), False
                except Usage as error:
                    if expires is None or self._rejected or self._last_attempt >= expires:
                        raise ConnectionError(f"{error.what}: {error.why}") from None
            return self._credentials

    def reject_credentials(self) -> None:
        """Called after a 401. The next request signs in again, because a plugin does not have to say when its credentials expire."""
        self._rejected = self.renewable

    def tls(self) -> ssl.SSLContext:
        """The TLS context for a new connection. It is created again when the client certificate was renewed."""
        certificate = self.credentials().certificate
        with self._lock:
            if self._tls is None or self._tls[0] != certificate:
                try:
                    self._tls = certificate, self._context(certificate)
                except NoKubeconfig as error:
                    if self._tls is None:
                        raise
                    raise ConnectionError(f"{error.what}: {error.why}") from None  # the certificate was renewed while the command runs
            return self._tls[1]

    # ---- credentials and TLS ----

    def _context(self, certificate: str) -> ssl.SSLContext:
        context = create_urllib3_context(cert_reqs=ssl.CERT_REQUIRED if self.verified else ssl.CERT_NONE)
        try:
            if self._authority:
                context.load_verify_locations(cadata="\n".join(one[0] for one in _PEM.finditer(self._authority)))
            else:
                context.load_default_certs()
            if certificate:
                _load(context, certificate)
        except (ssl.SSLError, ValueError) as error:
            why = getattr(error, "reason", "") or type(error).__name__
            raise NoKubeconfig(f"a certificate or key of {self._where} cannot be used", why=why, hint="kubectl config view") from None
        return context

    def _sign_in(self) -> Credentials:
        user = self._user
        if user.get("auth-provider"):
            # The library does not verify the TLS certificate of the identity provider, and does not save a new refresh token.
            raise NoKubeconfig(
                f"the auth-provider of {self._where} is not supported",
                why="use an exec plugin instead, for example kubelogin",
                hint="kubectl config view",
            )
        pair = [self._text(user, name, self._folder) for name in ("client-certificate", "client-key")]
        certificate = "\n".join(pair) if pair[0] else ""
        if user.get("tokenFile"):
            token = self._text(user, "tokenFile", self._folder).strip()
            return Credentials(f"Bearer {token}", certificate, self._clock.now() + _TOKEN_FILE)
        if user.get("token"):
            return Credentials(f"Bearer {str(user['token']).strip()}", certificate)
        if user.get("exec"):
            return self._sign_in_with_plugin(certificate)
        if user.get("username") and user.get("password"):
            return Credentials("Basic " + base64.b64encode(f"{user['username']}:{user['password']}".encode()).decode(), certificate)
        return Credentials("", certificate)

    def _sign_in_with_plugin(self, certificate: str) -> Credentials:
        try:
            status = ExecProvider(ConfigNode("exec", self._user["exec"]), str(self._folder), ConfigNode("cluster", dict(self._cluster))).run()
            expires = parse_rfc3339(status["expirationTimestamp"]) if status.get("expirationTimestamp") else None
        except Exception as error:  # noqa: BLE001 (the library raises many types of errors for a broken plugin)
            why = str(error).partition("\n")[0][:200] if isinstance(error, (ConfigException, OSError)) else "it failed"
            raise NoKubeconfig(f"the exec plugin of {self._where} failed", why=why, hint="kubectl config view") from None
        if status.get("clientCertificateData"):
            certificate = f"{status['clientCertificateData']}\n{status.get('clientKeyData') or ''}"
        elif not status.get("token"):
            raise NoKubeconfig(f"the exec plugin of {self._where} returned neither a token nor a certificate", hint="kubectl config view")
        return Credentials(f"Bearer {status['token']}" if status.get("token") else "", certificate, expires)

    def _text(self, entry: Mapping[str, Any], name: str, folder: Path) -> str:
        """The value of `NAME-data`, or the content of the file in `NAME`. No error contains it."""
        try:
            if entry.get(f"{name}-data"):
                return base64.b64decode(entry[f"{name}-data"]).decode(errors="replace")
            if not entry.get(name):
                return ""
            if name in _PRIVATE_FILES:
                require_private(folder / str(entry[name]))
            return (folder / str(entry[name])).read_text(encoding="utf-8", errors="replace")
        except (OSError, ValueError, TypeError) as error:
            why = getattr(error, "strerror", "") or type(error).__name__
            raise NoKubeconfig(f"{name} of {self._where} cannot be read", why=why, hint="kubectl config view") from None


def _load(context: ssl.SSLContext, certificate: str) -> None:
    """Loads a client certificate and its key. OpenSSL reads them only from a path, so they are written to a file that exists only in memory."""
    with os.fdopen(_memory_file(), "w", encoding="utf-8") as file:
        file.write(certificate)
        file.flush()
        context.load_cert_chain(f"/proc/self/fd/{file.fileno()}", password="")  # without a password, OpenSSL would ask for it on the terminal


def _memory_file() -> int:
    """Creates a file in memory. Kernels with `vm.memfd_noexec=2` require the flag, and kernels before 6.3 do not know it."""
    try:
        return os.memfd_create("client-certificate", os.MFD_CLOEXEC | _NOEXEC_SEAL)
    except OSError:
        return os.memfd_create("client-certificate")
