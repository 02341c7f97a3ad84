"""Gives the CoreDNS of Talos the names and rules that K3s has in `coredns-custom`."""

from __future__ import annotations

import re
from collections.abc import Sequence

from portkey_migrate.apps.workloads.restarts import Restart
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.hints import FileEdit, Fix
from portkey_migrate.core.model import Change, Fields, Observation, Ref, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import NEEDS_ACTION, CheckResult, block, warn
from portkey_migrate.core.steps import Step
from portkey_migrate.systems.kube.clients import KUBECTL

CUSTOM_DNS = ObjectKey("ConfigMap", "kube-system", "coredns-custom")
_BEGIN = "# coredns-custom\n"
_END = "# end of coredns-custom\n"
_COREDNS = Ref("target", "Deployment", "kube-system", "coredns")


class AddCustomDns(Step):
    """Writes `coredns-custom` into the Corefile of the target. Only the CoreDNS of K3s imports that ConfigMap."""

    kind = "custom-dns"
    name_format = "custom-dns:target"

    def ref(self, context: Context) -> Ref:
        return Ref("target", "ConfigMap", "kube-system", "coredns")

    def desired(self, observed: Observation, context: Context) -> Fields:
        corefile = re.sub(f"(?s){_BEGIN}.*?{_END}", "", value_at(observed.object, "data.Corefile") or "")
        if "/etc/coredns/custom" in corefile:
            return {}
        if not (server := re.search(r"(?m)^\S*\.:53 \{\n", corefile)):
            raise Blocked(
                "ConfigMap kube-system/coredns on Talos has no server `.:53`", why=f"take {CUSTOM_DNS} out of `copies`, and add it yourself"
            )
        files = sorted((value_at(context.get(CUSTOM_DNS.ref("source")).object, "data") or {}).items())
        inside, beside = ("".join(f"{text.rstrip()}\n" for name, text in files if name.endswith(ending)) for ending in (".override", ".server"))
        return {"data.Corefile": f"{_BEGIN}{beside}{_END}{corefile[: server.end()]}{_BEGIN}{inside}{_END}{corefile[server.end() :]}"}


class RestartCoreDns(Restart):
    """Replaces the Pods of CoreDNS, so that the next app finds the new Corefile in effect (facts/kubernetes#a-changed-corefile)."""

    kind = "restart-coredns"

    @property
    def awaited(self) -> str:
        return "CoreDNS to restart"

    def ref(self, context: Context) -> Ref:
        return _COREDNS

    def verify(self, change: Change, context: Context) -> CheckResult:
        deployment = context.get(_COREDNS).object
        if deployment is None:
            return warn("Talos has no Deployment kube-system/coredns", "restart your CoreDNS, so that it reads its new Corefile")
        return self.rollout(_COREDNS, deployment, context)

    def failure(self, why: str, looks: Sequence[Fix], context: Context) -> CheckResult:
        edit = Fix("correct the Corefile", KUBECTL.line(context, "target", "kube-system", "edit", "configmap", "coredns"))
        keep = FileEdit(f"then take {CUSTOM_DNS} out of `copies`, so that your correction stays")
        only_entry = FileEdit("if it is the only entry, write", "copies: []")
        state = "The new Corefile stays, so only the old Pods of CoreDNS answer until you correct it."
        return block(f"CoreDNS does not start with its new Corefile: {why}", [edit, keep, only_entry], **{NEEDS_ACTION: state})
