"""Gives Talos the virtual address that the API server of K3s had (facts/talos#a-second-virtual-address)."""

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context, is_ready
from portkey_migrate.core.findings import report
from portkey_migrate.core.model import Change, Ref, value_at
from portkey_migrate.core.model.answers import CLOSED
from portkey_migrate.core.model.results import CheckResult, block, not_yet, ok, skip
from portkey_migrate.core.model.talos_settings import taken_over_address
from portkey_migrate.core.titles import Title
from portkey_migrate.machines.talos.discovery import control_plane_addresses, running_control_planes
from portkey_migrate.machines.talos.steps import TalosStep
from portkey_migrate.systems.kube import kube_of
from portkey_migrate.systems.talos.api import talos_of
from portkey_migrate.systems.talos.network import VIRTUAL_ADDRESS


class TakeOverK3sAddress(TalosStep):
    """Adds the address to the configuration of one control plane, and to its certificates. The machine does not restart."""

    kind = "take-over-k3s-address"
    name_format = "{kind}:{machine}"
    title = Title("Take over the K3s VIP")
    timeout = 300.0
    required_checks = ("k3s-address-is-free",)
    machine: str  # its own address
    address: str

    def ref(self, context: Context) -> Ref:
        return Ref("talos", VIRTUAL_ADDRESS, self.machine, self.address)

    def verify(self, change: Change, context: Context) -> CheckResult:
        """Talos restarts the API server of a machine whose certificates have changed, and the next machine has to wait for that."""
        result = super().verify(change, context)
        if result.passes and (problem := self._problem_of_api_server(context)):
            return not_yet(f"the API server at {self.machine}: {problem}", None, "the API server to restart", retry_after=2.0).normal_for(60)
        return result

    def _problem_of_api_server(self, context: Context) -> str:
        """The old process still answers for some seconds, and the Pod of the new one is Ready before it answers."""
        addresses = {f"kube-apiserver-{name}": address for name, address in control_plane_addresses(context).items()}
        pods = [pod for pod in context.list("target", "Pod", "kube-system") if pod["metadata"]["name"] in addresses]
        # An earlier release has recorded the address that the Node reports.
        pod = next((pod for pod in pods if self.machine in (addresses[pod["metadata"]["name"]], value_at(pod, "status.hostIP"))), None)
        if pod is None or not is_ready(pod):
            return "it has no ready Pod in kube-system"
        wanted = talos_of(context).secrets_version(self.machine)
        if pod["metadata"].get("annotations", {}).get("talos.dev/secrets-version") != wanted:
            return "it has not restarted yet"
        return kube_of(context, "target").problem_at(self.machine)


# ---- checks ----

_CASE = "test_all_at_once.py::test_one_machine_moves_in_one_evening_and_no_write_is_lost"
_SOURCES = "facts/talos#a-second-virtual-address"
_API_PORT = 6443
_NOT_ASKED = "the plan does not ask Talos to take over the K3s VIP"
_DO_WITHOUT = "remove `takes-over-vip` from phases/migration.yaml"


@check(real_case=_CASE, when="moving", reads=("talos",), sources=_SOURCES)
def k3s_address_is_free(context: Context) -> CheckResult:
    """K3s is decommissioned, and nothing but Talos answers at the VIP that its API server had."""
    if not (address := taken_over_address(context.plan)):
        return skip(_NOT_ASKED)
    if "source" in context.sides:
        return block(f"K3s still answers, and two clusters must not have {address}", f"switch K3s off, or {_DO_WITHOUT}", cluster="source")
    if any(context.exists(Ref("talos", VIRTUAL_ADDRESS, machine, address)) for machine in running_control_planes(context)):
        return ok(f"Talos has begun to take over {address}", cluster="talos")
    if context.try_port(address, _API_PORT, "", 3.0, 0.0).connection != CLOSED:
        return block(f"something answers at {address}:{_API_PORT}", f"switch off whatever has this IP address, or {_DO_WITHOUT}", cluster="source")
    return ok(f"nothing answers at {address}:{_API_PORT}", cluster="source")


@check(real_case="test_talos_installation.py::test_running_machine_gets_a_second_virtual_address", reads=("talos",), sources=_SOURCES)
def talos_accepts_k3s_address(context: Context) -> CheckResult:
    """Each control plane accepts its configuration with the K3s VIP, in a dry run and without a restart, and has discovered the others."""
    if not (address := taken_over_address(context.plan)):
        return skip(_NOT_ASKED)
    if not (machines := running_control_planes(context)):
        return block("Talos reports no control plane", _DO_WITHOUT, cluster="target")
    for machine in machines:
        if reason := talos_of(context).try_virtual_address(machine, address):
            return block(f"{machine} refuses the VIP {address}: {reason}", f"correct its configuration, or {_DO_WITHOUT}", cluster="talos")
    if len(machines) > 1 and (alone := [machine for machine in machines if len(talos_of(context).discovered(machine)) <= 1]):
        why = f"discovery has found no other node on {', '.join(alone)}, so apps can be down for a minute while an API server restarts"
        fix = f"let the nodes reach Talos' discovery service, or {_DO_WITHOUT}"
        # The task `finish` is in no plan, so the line names a subject that is.
        subject = next((f"node/{name}" for name in context.plan.nodes), "") or context.plan.subjects()[0]
        return report(context, "discovery", (), why, fix, subject=subject, cluster="talos")
    return ok(f"{address} is valid for {', '.join(machines)}", cluster="talos")


@check(real_case=_CASE, when="moving", reads=("target",), timeout=180.0, sources=_SOURCES)
def talos_answers_at_k3s_address(context: Context) -> CheckResult:
    """The API server on Talos answers at the VIP that K3s had, with a certificate for it."""
    if not (address := taken_over_address(context.plan)):
        return skip(_NOT_ASKED)
    if problem := kube_of(context, "target").problem_at(address):
        return not_yet(f"{address}: {problem}", None, "the API server to answer", cluster="target", retry_after=1.0).normal_for(60)
    return ok(f"Talos answers at {address}", cluster="target")
