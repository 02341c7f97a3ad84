"""`migrate roles`: the permissions that the plan needs in both clusters, in Proxmox and in Ceph."""

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from portkey_migrate.commands.report.drawing.pages import Block, Command, Line, Verbatim
from portkey_migrate.core import yaml_writer
from portkey_migrate.core.model import CLUSTERS
from portkey_migrate.core.text import shell_line
from portkey_migrate.machines.proxmox.checks import paths_of

_CLIENT = "portkey-migrate"
_PROXMOX_USER = "migrate@pve"
_ABOUT_THE_TOKEN = (
    f"The token is {_PROXMOX_USER}!migrate=VALUE. Without --privsep 0 it has no privilege. "
    "For `hosts: {agent: true}`, add VM.GuestAgent.Unrestricted to the role, or VM.Monitor on Proxmox VE 8."
)


class Manifest(NamedTuple):
    """One ClusterRole, as `kubectl apply -f -` reads it."""

    role: Mapping[str, Any]

    def document(self) -> dict[str, Any]:
        return dict(self.role)

    def names(self) -> list[str]:
        return [f"clusterrole/{self.role['metadata']['name']}"]

    def blocks(self, *, wide: bool) -> list[Block]:
        name = self.role["metadata"]["name"]
        head = (f"apiVersion: {self.role['apiVersion']}", f"kind: {self.role['kind']}", "metadata:", f"  name: {name}", "rules:")
        return [Verbatim((*head, *_lines(self.role["rules"])), "yaml")]


def _lines(rules: Sequence[Mapping[str, Any]]) -> list[str]:
    return [f"{'    ' if n else '  - '}{yaml_writer.entry(key, rule[key])}" for rule in rules for n, key in enumerate(rule)]


class Roles(NamedTuple):
    """All permissions of a plan. Empty `privileges` or `capabilities`: the plan does not need that system."""

    roles: Mapping[str, Mapping[str, Any]]  # side → ClusterRole
    privileges: Sequence[str]
    capabilities: Mapping[str, str]
    incomplete: str = ""  # why the clusters could not be read

    def document(self) -> dict[str, Any]:
        return {
            "kind": "Roles",
            "clusterRoles": {side: dict(role) for side, role in self.roles.items()},
            "proxmox": {"privileges": list(self.privileges)},
            "ceph": {"capabilities": dict(self.capabilities)},
            "incomplete": self.incomplete,
        }

    def names(self) -> list[str]:
        return [f"{side}/{name}" for side, role in self.roles.items() for name in Manifest(role).names()]

    def blocks(self, *, wide: bool) -> list[Block]:
        out: list[Block] = []
        if self.incomplete:
            out += [
                Line(f"The clusters could not be read: {self.incomplete}.", strong=True),
                Line("What GitOps deploys is not known, so permissions to delete it are missing. Apply these roles, then run this command again."),
                Line(),
            ]
        for side, role in self.roles.items():
            out += [Line(f"{CLUSTERS[side]} ({side}):", strong=True), *Manifest(role).blocks(wide=wide)]
            out += [Command(f"migrate roles {side} | kubectl --context ADMIN_CONTEXT apply -f -", label="Apply:"), Line()]
        if self.privileges:
            add = shell_line(["pveum", "role", "add", _CLIENT, "--privs", " ".join(self.privileges)])
            grants = [f"pveum acl modify {path} --roles {_CLIENT} --users {_PROXMOX_USER}" for path in paths_of(self.privileges)]
            commands = (add, f"pveum user add {_PROXMOX_USER}", *grants, f"pveum user token add {_PROXMOX_USER} migrate --privsep 0")
            out += [Line("Proxmox:", strong=True), Verbatim(commands, "sh"), Line(_ABOUT_THE_TOKEN), Line()]
        if self.capabilities:
            caps = [word for pair in self.capabilities.items() for word in pair]
            out += [Line("Ceph:", strong=True), Verbatim((shell_line(["ceph", "auth", "get-or-create", f"client.{_CLIENT}", *caps]),), "sh")]
        return out
