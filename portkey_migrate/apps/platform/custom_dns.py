"""Gives the CoreDNS of Talos the names and rules that K3s has in `coredns-custom`, and those that the owner has added to its Corefile."""

import re
from collections.abc import Sequence
from typing import NamedTuple

from portkey_migrate.apps.workloads.restarts import Restart
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.hints import FileEdit, Fix
from portkey_migrate.core.model import Change, Fields, Observation, Ref, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, block, warn
from portkey_migrate.core.steps import Step
from portkey_migrate.core.titles import COPIES_SETTINGS
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.platform.fates import CUSTOM_DNS
from portkey_migrate.systems.kube.clients import KUBECTL

COREFILE = ObjectKey("ConfigMap", "kube-system", "coredns")
_BEGIN = "# coredns-custom\n"
_END = "# end of coredns-custom\n"
_COREDNS = Ref("target", "Deployment", "kube-system", "coredns")
#: The plugins of the server `.:53` that answer or change names. Each can stand several times, so Talos gets them beside its own.
_CARRIED = ("rewrite", "template")
#: How its other lines begin in the Corefile that K3s writes (facts/k3s#what-k3s-brings-along).
_USUAL = re.compile(
    r"(errors|log|health|ready|kubernetes|prometheus|cache 30|loop|reload|loadbalance|import /etc/coredns/custom)\b.*|forward \. /etc/resolv\.conf.*"
    r"|hosts /etc/coredns/NodeHosts \{[^.:]*\}",
    re.DOTALL,
)


class Edits(NamedTuple):
    """What the owner has added to the Corefile of K3s."""

    servers: list[str]
    rules: list[str]  # of the server `.:53`
    others: list[str]  # the plugins that cannot be carried


def edits_of(config_map: Object | None) -> Edits:
    edits = Edits([], [], [])
    for server in _statements(value_at(config_map, "data.Corefile") or ""):
        if re.match(r"\S*\.:53 \{|\. \{", server) and not re.match(r"\w", server.removeprefix("dns://")):
            for statement in _statements(server.partition("{")[2].rpartition("}")[0]):
                if statement.startswith(_CARRIED):
                    edits.rules.append(statement)
                elif not _USUAL.fullmatch(statement):
                    edits.others.append(statement.split()[0])
        elif "/etc/coredns" in server and not server.startswith("import"):
            edits.others.append(server.split()[0])
        elif not server.startswith("import"):
            edits.servers.append(server)
    return edits


def _statements(text: str) -> list[str]:
    """Each line with the block that it opens."""
    statements: list[str] = []
    depth = 0
    for line in (line for line in text.splitlines() if line.strip() and not line.lstrip().startswith("#")):
        statements[-1:] = [f"{statements[-1]}\n{line}"] if depth else [*statements[-1:], line.strip()]
        depth += line.count("{") - line.count("}")
    return statements


def has_own_dns(config_map: Object | None) -> bool:
    """Whether the Corefile of K3s has something that Talos gets."""
    edits = edits_of(config_map)
    return bool(edits.servers or edits.rules)


def lacking(edits: Edits, corefile: str) -> Edits:
    """The servers and rules that a Corefile does not have."""
    servers = [text for text in edits.servers if text.split()[0] not in corefile.split()]
    return Edits(servers, [rule for rule in edits.rules if rule not in corefile], [])


def is_extended(config_map: Object | None) -> bool:
    """Whether `AddCustomDns` has changed a Corefile."""
    return _BEGIN in (value_at(config_map, "data.Corefile") or "")


class AddCustomDns(Step):
    """Writes `coredns-custom` and the owner's edits into the Corefile of the target. Only the CoreDNS of K3s imports that ConfigMap."""

    kind = "custom-dns"
    name_format = "custom-dns:target"
    title = COPIES_SETTINGS

    def ref(self, context: Context) -> Ref:
        return COREFILE.ref("target")

    def desired(self, observed: Observation, context: Context) -> Fields:
        corefile = re.sub(f"(?s){_BEGIN}.*?{_END}", "", value_at(observed.object, "data.Corefile") or "")
        if not (server := re.search(r"(?m)^\S*\.:53 \{\n", corefile)):
            raise Blocked(
                "ConfigMap kube-system/coredns on Talos has no server `.:53`",
                why=f"add {CUSTOM_DNS} to `leave-behind.objects`, and add its content to CoreDNS yourself",
            )
        is_imported = "/etc/coredns/custom" in corefile or CUSTOM_DNS.as_in_plans in context.plan.not_copied
        files = [] if is_imported else sorted((value_at(context.get(CUSTOM_DNS.ref("source")).object, "data") or {}).items())
        edits = lacking(edits_of(context.get(COREFILE.ref("source")).object), corefile)
        files += [(".override", rule) for rule in edits.rules]
        files += [(".server", text) for text in edits.servers]
        if not files:
            return {}
        inside, beside = ("".join(f"{text.rstrip()}\n" for name, text in files if name.endswith(ending)) for ending in (".override", ".server"))
        return {"data.Corefile": f"{_BEGIN}{beside}{_END}{corefile[: server.end()]}{_BEGIN}{inside}{_END}{corefile[server.end() :]}"}


class RestartCoreDns(Restart):
    """Replaces the Pods of CoreDNS, so that the next app finds the new Corefile in effect (facts/kubernetes#a-changed-corefile)."""

    kind = "restart-coredns"
    title = COPIES_SETTINGS
    awaited = "CoreDNS to restart"

    def ref(self, context: Context) -> Ref:
        return _COREDNS

    def verify(self, change: Change, context: Context) -> CheckResult:
        deployment = context.get(_COREDNS).object
        if deployment is None:
            return warn("Talos has no Deployment kube-system/coredns", "restart your CoreDNS, so that it reads its new Corefile")
        return self.rollout(_COREDNS, deployment, context)

    def failure(self, why: str, looks: Sequence[Fix], context: Context) -> CheckResult:
        edit = Fix("correct the Corefile", KUBECTL.line(context, "target", "kube-system", "edit", "configmap", "coredns"))
        state = "The new Corefile stays, so only the old CoreDNS Pods answer until you correct it."
        if context.task is not None and not context.task.copies:
            on_k3s = Fix("make the same correction on K3s, and run the task again")
            return block(f"CoreDNS does not start with its new Corefile: {why}", [edit, on_k3s], needs_action=state)
        keep = FileEdit(f"then take {CUSTOM_DNS} out of `copies`, so that your correction stays")
        only_entry = FileEdit("if it is the only entry, write", "copies: []")
        return block(f"CoreDNS does not start with its new Corefile: {why}", [edit, keep, only_entry], needs_action=state)
