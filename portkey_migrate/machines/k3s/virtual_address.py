"""Gives Talos the virtual address that the API server of K3s had (facts/talos#a-second-virtual-address)."""

from __future__ import annotations

from dataclasses import dataclass
from typing import ClassVar

from portkey_migrate.core.cluster.context import RETRY_AFTER, Context, is_ready
from portkey_migrate.core.model import Change, Ref, value_at
from portkey_migrate.core.model.results import CheckResult, not_yet
from portkey_migrate.machines.talos.discovery import control_plane_addresses
from portkey_migrate.machines.talos.steps import TalosStep
from portkey_migrate.systems.talos.talos_virtual_address import VIRTUAL_ADDRESS


@dataclass(frozen=True)
class TakeOverK3sAddress(TalosStep):
    """Adds the address to the configuration of one control plane, and to its certificates. The machine does not restart."""

    kind: ClassVar[str] = "take-over-k3s-address"
    timeout: ClassVar[float] = 300.0
    machine: str  # its own address
    address: str

    @property
    def name(self) -> str:
        return f"{self.kind}:{self.machine}"

    @property
    def required_checks(self) -> tuple[str, ...]:
        return ("k3s-address-is-free",)

    def ref(self, context: Context) -> Ref:
        return Ref("talos", VIRTUAL_ADDRESS, self.machine, self.address)

    def verify(self, change: Change, context: Context) -> CheckResult:
        """Talos restarts the API server of a machine whose certificates have changed, and the next machine has to wait for that."""
        result = super().verify(change, context)
        if result.passes and (problem := self._problem_of_api_server(context)):
            return not_yet(f"the API server at {self.machine}: {problem}", None, "the API server to restart", **{RETRY_AFTER: 2.0})
        return result

    def _problem_of_api_server(self, context: Context) -> str:
        """The old process still answers for some seconds, and the Pod of the new one is Ready before it answers."""
        addresses = {f"kube-apiserver-{name}": address for name, address in control_plane_addresses(context).items()}
        pods = [pod for pod in context.list("target", "Pod", "kube-system") if pod["metadata"]["name"] in addresses]
        # An earlier release has recorded the address that the Node reports.
        pod = next((pod for pod in pods if self.machine in (addresses[pod["metadata"]["name"]], value_at(pod, "status.hostIP"))), None)
        if pod is None or not is_ready(pod):
            return "it has no ready Pod in kube-system"
        wanted = context.ask("talos", "secrets-version", address=self.machine)["version"]
        if pod["metadata"].get("annotations", {}).get("talos.dev/secrets-version") != wanted:
            return "it has not restarted yet"
        return str(context.ask("target", "identity-at", address=self.machine)["problem"])
