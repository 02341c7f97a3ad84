"""Recognises a server of Vault or OpenBao that a person unseals (facts/certificates-and-secrets#a-sealed-vault)."""

import re
from collections.abc import Iterator
from typing import NamedTuple

from portkey_migrate.core.cluster.programs import Program
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.plan import AfterStart
from portkey_migrate.inspection.assignment.assignment import Assignment

_IMAGE = re.compile(r"vault(-enterprise(-fips)?)?|openbao(-hsm)?(-ubi)?")
_SERVER = re.compile(r"(^|(vault|bao|\.sh) +)server\b")
_DEV_MODE = re.compile(r"\s--?dev(-tls|=true)?(?![\w=-])")
_COMMENT = re.compile(r"(?m)(^|\s)((#|//).*|/\*(?s:.*?)\*/)")
#: These match HCL and JSON.
_STORAGE = re.compile(r'\b(storage|backend)[\s":=\[{]+\w+[\s":=\[]*\{')
_SEAL = re.compile(r'\bseal[\s":=\[{]+(?P<type>[\w-]+)[\s":=\[]*\{(?P<settings>[^}]*)')
_DISABLED = re.compile(r'\bdisabled[\s":=]+(true|1)')
_WITHOUT_TLS = re.compile(r'\btls_disable[\s":=]+(true|1)')
_PORT = re.compile(r'\blistener[^}]*?\baddress[\s":=]+[^"]*:(\d+)"')
_UNSEALER = re.compile(r"unseal|bank-vaults|vault-init")
_UNSEALING = re.compile(r"operator\s+unseal|sys/unseal")
_STATUS = re.compile(r"\b(vault|bao) status\b[^|;]*$")
SHAMIR = "shamir"


class SealedServer(NamedTuple):
    """A server in whose settings nothing unseals it."""

    workload: ObjectKey
    program: Program

    @property
    def is_certain(self) -> bool:
        """False: its configuration is in a Secret or a volume, and can have a seal."""
        return bool(_STORAGE.search(_configuration(self.program)))

    @property
    def after_start(self) -> AfterStart:
        """The entry for the plan."""
        ask = "Have you entered enough unseal keys, one with each call?"
        return AfterStart(self.workload.name, ask, self.program.name, self.command("operator", "unseal"), _probe_shows_the_seal(self.program))

    def command(self, *words: str) -> tuple[str, ...]:
        """A call of the client in the server's container. It assumes HTTPS at 127.0.0.1, which a certificate seldom names."""
        client = "bao" if self.program.short_image.startswith("openbao") else "vault"
        variables = self.program.variables
        address = variables.get("BAO_ADDR") or variables.get("VAULT_ADDR") or ""
        options = []
        if not address:
            configuration = _configuration(self.program)
            port = _PORT.search(configuration)
            address = f"{'http' if _WITHOUT_TLS.search(configuration) else 'https'}://127.0.0.1:{port[1] if port else 8200}"
            options.append(f"-address={address}")
        if address.startswith(("https://127.0.0.1:", "https://localhost:")):
            options.append("-tls-skip-verify")
        return (client, *words, *options)


def is_server(program: Program) -> bool:
    """Whether a container is a server that starts sealed. An agent has the same image, and so has the dev mode, which is its default."""
    if not program.keeps_running or not _IMAGE.fullmatch(program.short_image):
        return False
    line = " ".join(program.written_words)
    return bool(_SERVER.search(line)) and not _DEV_MODE.search(line)


def has_auto_unseal(program: Program) -> bool:
    if any(program.has_variable(name) and program.variables.get(name) != SHAMIR for name in ("VAULT_SEAL_TYPE", "BAO_SEAL_TYPE")):
        return True
    return any(seal["type"] != SHAMIR and not _DISABLED.search(seal["settings"]) for seal in _SEAL.finditer(_configuration(program)))


def sealed_servers(assignment: Assignment, app: str) -> Iterator[SealedServer]:
    """The servers of an app without auto-unseal, unless a sidecar, a hook or another workload of their namespace enters the keys."""
    for workload in assignment.apps[app].workloads:
        for program in filter(is_server, assignment.programs_of(workload)):
            neighbours = (key for key in assignment.index.workloads if key.namespace == workload.namespace and key.kind != "Job")
            if not has_auto_unseal(program) and not any(map(_unseals, assignment.programs_of(*neighbours))):
                yield SealedServer(workload, program)


def _configuration(program: Program) -> str:
    """The chart's default has a seal in a comment."""
    return _COMMENT.sub("", "\n".join(program.texts))


def _unseals(program: Program) -> bool:
    hook = value_at(program.spec, "lifecycle.postStart.exec.command") or ()
    return program.keeps_running and bool(_UNSEALER.search(program.short_image) or _UNSEALING.search(" ".join([*hook, _configuration(program)])))


def _probe_shows_the_seal(program: Program) -> bool:
    """Whether the container is not ready while it is sealed."""
    if path := value_at(program.spec, "readinessProbe.httpGet.path"):
        return "/sys/health" in path and not re.search(r"sealedcode=[23]", path)
    return bool(_STATUS.search(" ".join(value_at(program.spec, "readinessProbe.exec.command") or ())))
