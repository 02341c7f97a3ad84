"""How K3s signs the tokens of ServiceAccounts, by the options in the Node of a server (facts/k3s#options-of-a-node)."""

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from portkey_migrate.systems.k3s.node_options import options_of

ISSUER = "service-account-issuer"
_AUDIENCES = "api-audiences"
_KEYS_URL = "service-account-jwks-uri"
_KEY_FILE = "service-account-signing-key-file"
#: Below the data directory. After a rotation it has several keys, of which the first one signs.
_USUAL_KEY_FILE = "server/tls/service.key"


class Signer(NamedTuple):
    flags: Mapping[str, str]  # with which another API server writes the same claims
    is_customized: bool  # the owner has chosen the issuer or the key
    is_external: bool  # another program has the key
    own_key_file: str

    @property
    def issuer(self) -> str:
        return self.flags[ISSUER]

    def key_file(self, data_dir: str) -> str:
        return self.own_key_file or f"{data_dir}/{_USUAL_KEY_FILE}"


def signer_of(server: Mapping[str, Any]) -> Signer:
    options = options_of(server)
    given = options.get("kube-apiserver-arg", ())
    usual = f"https://kubernetes.default.svc.{options.get('cluster-domain', ['cluster.local'])[-1]}"
    issuer = _values(given, ISSUER, usual)[0]  # the others only verify earlier tokens
    flags = {ISSUER: issuer, _AUDIENCES: ",".join(_values(given, _AUDIENCES, f"{usual},k3s")), _KEYS_URL: _values(given, _KEYS_URL)[-1]}
    key_file = _values(given, _KEY_FILE)[-1]
    return Signer(
        flags={name: value for name, value in flags.items() if value},
        is_customized=issuer != usual or bool(key_file),
        is_external=any(_values(given, "service-account-signing-endpoint")),
        own_key_file=key_file,
    )


def _values(given: Sequence[str], flag: str, default: str = "") -> list[str]:
    """The values that the API server gets. `FLAG+=` appends to the default of K3s, and `FLAG-=` prepends to it."""
    values: list[str] = []
    for text in given:
        name, _, value = text.lstrip("-").partition("=")
        if name == flag:
            values.append(value)
        elif name == f"{flag}+":
            values = [*(values or [default]), value]
        elif name == f"{flag}-":
            values = [value, *(values or [default])]
    return [*filter(None, values)] or [default]
