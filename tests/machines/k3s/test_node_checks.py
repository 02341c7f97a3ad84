"""The checks before a K3s node is drained, and those of its etcd member."""

import subprocess
from collections.abc import Callable
from dataclasses import replace
from datetime import timedelta
from types import SimpleNamespace
from typing import Any, cast

import pytest

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import RELAY_LABEL
from portkey_migrate.core.migration import PlannedCall
from portkey_migrate.core.model import App, Member, Node, Plan
from portkey_migrate.core.model import Cluster as PlannedCluster
from portkey_migrate.core.model.findings import Acceptance
from portkey_migrate.core.model.inventory import Database
from portkey_migrate.core.model.plan import Selector
from portkey_migrate.core.plan.times import parse_window
from portkey_migrate.inspection.assignment.pods import interrupted_apps
from portkey_migrate.inspection.nodes.placement import quantity, requests_of
from portkey_migrate.machines.proxmox.usb import MapUsbDevice
from portkey_migrate.moves.registry import CHECKS, check_by_id
from portkey_migrate.moves.state_machines.node import CONVERSION, DRAIN
from portkey_migrate.moves.subjects.entry_checks import run_check
from portkey_migrate.systems.k3s.k3s_service import K3sService
from tests.machines.k3s.three_servers import MACHINE, NODE, NOW, SETTINGS, VM, Home, pod, reach_api_at, server
from tests.support.accepting import accepting
from tests.support.speedtest import INVENTORY, make_object

GPU = "gpu.intel.com/i915"
TESTED_ELSEWHERE = (
    "addresses-have-one-owner", "control-planes-accept-pods", "disk-for-talos-is-certain", "installer-image-exists", "network-fits-talos",
    "no-name-ends-with-k3s", "plan-can-finish", "talos-configuration-is-valid", "talos-disks-have-room", "talos-etcd-is-healthy",
    "talos-protects-like-k3s", "talos-signs-like-k3s",
    "talos-gets-the-registries", "talos-secrets-fit", "talosctl-has-the-machines-version", "vm-snapshot-exists", "waiting-apps-can-move",
    "longhorn-volumes-are-redundant", "no-data-ends-with-a-pod", "machine-reaches-what-talos-needs", "images-fit-the-machines",
    "starts-need-no-person", "talos-gets-the-options", "backup-is-fresh", "no-program-is-lost-with-the-node", "talos-has-the-backups",
)  # fmt: skip
IDS = sorted(id_ for id_ in CHECKS if id_ in (*CONVERSION, *DRAIN) and id_ not in TESTED_ELSEWHERE)
OF_THE_CLUSTER = ("etcd-snapshot-is-fresh", "k3s-keeps-quorum", "reboots-are-paused")
AFTER = ("k3s-member-is-removed", "k3s-server-is-back")


def budget(app: str) -> dict[str, Any]:
    status = {"disruptionsAllowed": 0, "currentHealthy": 1, "expectedPods": 1}
    return make_object("PodDisruptionBudget", app, app, spec={"selector": {"matchLabels": {"app": app}}}, status=status)


def local_volume(node: str) -> dict[str, Any]:
    term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}]}
    spec = {"nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}, "claimRef": {"namespace": "notes", "name": "data"}}
    return make_object("PersistentVolume", "pvc-1", "", spec=spec, status={"phase": "Bound"})


def host_path(path: str) -> dict[str, Any]:
    return pod("files", volumes=[{"hostPath": {"path": path}}])


def kured_that_reboots(node):
    kured = make_object("DaemonSet", "kured", "kube-system", spec={})
    kured["metadata"]["annotations"] = {"weave.works/kured-node-lock": f'{{"nodeID":"{node}","TTL":0}}'}
    return kured


Fault = Callable[[Home], Any]
FAULTS: list[tuple[str, Fault, str]] = [
    ("k3s-keeps-quorum", lambda h: h.source.put(server("metal0", ready=False)), "metal0"),
    ("k3s-keeps-quorum", lambda h: h.source.put(server("metal1", voter=False)), "metal1"),
    ("k3s-keeps-quorum", lambda h: h.source.put(kured_that_reboots("metal1")), "kured is rebooting metal1"),
    ("pods-fit-on-other-nodes", lambda h: h.source.put(pod("big", memory="17Gi")), "big/big (memory)"),
    ("pods-fit-on-other-nodes", lambda h: h.source.put(pod("ollama", requests={GPU: "1"})), f"ollama/ollama ({GPU})"),
    ("pods-fit-on-other-nodes", lambda h: h.source.put(pod("pinned", nodeSelector={"kubernetes.io/hostname": "metal2"})), "its node selector"),
    ("pods-fit-on-other-nodes", lambda h: h.source.put(pod("zigbee", volumes=[{"hostPath": {"path": "/dev/ttyUSB0"}}])), "/dev/ttyUSB0"),
    ("pods-fit-on-other-nodes", lambda h: h.source.put(*(server(name, ready=False) for name in ("metal0", "metal1"))), "no other node"),
    ("drained-pods-come-back", lambda h: h.source.put(pod("debug", owner="")), "debug/debug"),
    ("drained-pods-come-back", lambda h: h.target.put(pod("shell", owner="")), "shell/shell"),  # a rollback drains the target
    ("node-disk-has-no-data", lambda h: h.source.put(local_volume("metal2")), "notes/data"),
    ("node-disk-has-no-data", lambda h: h.source.put(host_path("/srv/files")), "/srv/files"),
    (
        "node-disk-has-no-data",
        lambda h: h.target.put(make_object("PersistentVolume", "media", "", spec={"nfs": {"server": "192.168.0.13", "path": "/media"}})),
        "NFS export for PV media",
    ),
    ("etcd-snapshot-is-fresh", lambda h: h.copies.clear(), "no snapshot"),
    ("etcd-snapshot-is-fresh", lambda h: h.copies[0].update(intact=False), "no snapshot"),
    ("etcd-snapshot-is-fresh", lambda h: h.copies[0].update(created=int(NOW.timestamp()) - 25 * 3600), "25 h old"),
    ("vm-is-the-machine", lambda h: h.answers.update(vm={"host": "gondor", "uuid": "other"}), "not the machine"),
    ("vm-is-the-machine", lambda h: h.answers.update(vm={}), "no VM 104"),
    ("vm-is-the-machine", lambda h: h.answers.update(vm={"host": "gondor", "uuid": ""}), "not known"),
    ("vm-id-is-free", lambda h: setattr(h, "node", replace(NODE, new={"host": "gondor", "memory": 1024})), "VM 104 already exists: metal2"),
    ("proxmox-has-room", lambda h: setattr(h, "node", replace(NODE, new={"memory": 20000})), "16384 MiB of memory free"),
    ("proxmox-has-room", lambda h: h.answers.update(free_storage=2**30), "1 GiB free"),
    ("proxmox-has-room", lambda h: h.answers.update(free_storage=None), "no storage"),
    ("talos-iso-exists", lambda h: h.answers.update(has_iso=False), "does not have local:iso/talos.iso"),
    ("permissions-suffice", lambda h: h.source.denied.add(("create", "Pod/eviction")), "create Pod/eviction in the cluster on K3s"),
    ("permissions-suffice", lambda h: h.source.denied.add(("delete", "Node")), "delete Node in the cluster on K3s"),
    ("permissions-suffice", lambda h: h.target.denied.add(("patch", "Node")), "patch Node in the cluster on Talos"),  # for a rollback
    ("permissions-suffice", lambda h: h.answers.update(privileges={"/vms/104": ["VM.Audit"]}), "VM.PowerMgmt in Proxmox"),
    ("k3s-service-can-be-controlled", lambda h: h.answers.update(obstacle=("id 1000", "")), "id 1000"),
    ("k3s-service-can-be-controlled", lambda h: h.answers.update(service=K3sService(fixed_server="/etc/zzz.yaml")), "/etc/zzz.yaml"),
    ("k3s-api-is-elsewhere", lambda h: reach_api_at(h, "192.168.0.13"), "which is metal2"),
    ("k3s-api-is-elsewhere", lambda h: reach_api_at(h, "k3s.lan", "192.168.0.13"), "https://k3s.lan:6443, which is metal2"),
    ("vm-can-be-changed", lambda h: h.answers["vm"].update(protected=True), "VM 104 is protected"),
    ("vm-can-be-changed", lambda h: h.answers["vm"].update(under_ha=True), "managed by HA"),
    ("vm-can-be-changed", lambda h: h.answers["vm"].update(volume="/dev/disk/by-id/nvme-1"), "could not reattach its K3s disk"),
    ("machine-firmware-fits", lambda h: h.answers["vm"].update(firmware="uefi"), "booted with BIOS"),
    ("machine-firmware-fits", lambda h: h.answers.update(vm={}, output="uefi 1\nx86_64\nsse4_2\n"), "Secure Boot is on"),
    ("reboots-are-paused", lambda h: h.timers[0].update(active=True), "dnf-automatic.timer on metal0"),
    ("reboots-are-paused", lambda h: h.source.put(make_object("DaemonSet", "kured", "kube-system", spec={})), "kured"),
]


@pytest.mark.parametrize("id_", IDS)
def test_check_passes_before_a_conversion(home: Home, id_: str) -> None:
    result = check_by_id(id_).run(home.context())
    assert (result.verdict, result.fix) == ("ok", ""), result.message
    assert result.message


@pytest.mark.parametrize(("id_", "fault", "named"), FAULTS, ids=[f"{id_}-{n}" for n, (id_, *_) in enumerate(FAULTS)])
def test_check_fails_on_its_fault_and_names_it(home: Home, id_: str, fault: Fault, named: str) -> None:
    fault(home)
    result = check_by_id(id_).run(home.context())
    assert not result.passes
    assert named in result.message


def test_each_check_has_a_fault() -> None:
    assert {id_ for id_, *_ in FAULTS} == set(IDS)


def test_machine_cannot_return_to_k3s_after_that_has_ended(home: Home) -> None:
    """Otherwise it would leave Talos, and then find nothing to join."""
    home.source.has_ended = True
    assert not check_by_id("k3s-removes-no-member").run(home.context()).passes
    home.machine = replace(MACHINE, other_servers=())  # the last server starts K3s again
    assert check_by_id("k3s-removes-no-member").run(home.context()).passes


def test_member_without_the_condition_is_known_by_its_name(home: Home) -> None:
    """Old versions of K3s do not write the condition."""
    old = home.source.objects["Node", "", "metal0"]
    old["status"]["conditions"] = [{"type": "Ready", "status": "True"}]
    assert not check_by_id("k3s-keeps-quorum").run(home.context()).passes
    old["metadata"]["annotations"] = {"etcd.k3s.cattle.io/node-name": "metal0-1a2b3c4d"}
    assert check_by_id("k3s-keeps-quorum").run(home.context()).passes


@pytest.mark.parametrize(("answering", "verdict"), [(["192.168.0.13:6443"], "block"), (["192.168.0.11:6443"], "ok"), ([], "unknown")])
def test_tunnel_is_refused_if_it_leads_to_the_node(home, answering, verdict):
    reach_api_at(home, "localhost", "127.0.0.1")
    versions = {"serverAddressByClientCIDRs": [{"clientCIDR": "0.0.0.0/0", "serverAddress": address} for address in answering]}
    home.source.get = lambda path, _: SimpleNamespace(json={"/api": versions}[path])
    result = check_by_id("k3s-api-is-elsewhere").run(home.context())
    assert result.verdict == verdict
    assert ("set `server: https://192.168.0.12:6443`" in result.fix) == (verdict != "ok")


def test_kubeconfig_may_name_the_last_server(home: Home) -> None:
    check = check_by_id("k3s-api-is-elsewhere")
    reach_api_at(home, "192.168.0.13")
    home.machine = replace(MACHINE, other_servers=())
    assert check.run(home.context()).verdict == "ok"


@pytest.mark.parametrize(("others", "verdict"), [(2, "ok"), (1, "block")])
def test_address_of_kube_vip_is_refused_when_two_servers_become_one(home: Home, others: int, verdict: str) -> None:
    container = {"name": "kube-vip", "image": "ghcr.io/kube-vip/kube-vip:v1.2.3", "env": [{"name": "address", "value": "192.168.0.100"}]}
    home.source.put(make_object("DaemonSet", "kube-vip", "kube-system", spec={"template": {"spec": {"containers": [container]}}}))
    home.machine = replace(MACHINE, other_servers=MACHINE.other_servers[:others])
    context = home.context()
    reach_api_at(home, "k3s.lan", "192.168.0.100")
    result = check_by_id("k3s-api-is-elsewhere").run(context)
    assert (result.verdict, "server: https://192.168.0.11:6443" in result.fix) == (verdict, verdict != "ok")
    reach_api_at(home, "192.168.0.11")
    assert check_by_id("k3s-api-is-elsewhere").run(context).verdict == "ok"


def test_secure_boot_of_a_vm_is_no_obstacle(home: Home) -> None:
    """Talos gets another EFI disk."""
    home.answers.update(vm={**VM, "firmware": "uefi"}, output="uefi 1\nx86_64\n")
    assert check_by_id("machine-firmware-fits").run(home.context()).verdict == "ok"


def test_task_checks_every_machine_of_the_plan(home: Home) -> None:
    """When everything moves at once, an entry check of a node would run while all apps are down."""
    home.answers["vm"] = {**VM, "protected": True}
    context = home.context()
    context.node = context.machine = None
    context.plan = cast("Plan", SimpleNamespace(nodes={"metal0": Node("metal0", 0, "worker"), "metal2": NODE}))
    assert check_by_id("vm-can-be-changed").run(context).fix == "qm set 104 --protection 0"
    assert check_by_id("k3s-service-can-be-controlled").run(context).message == "nodes checked: 2"


def test_app_with_a_usb_device_needs_the_privilege_for_its_mapping(home: Home) -> None:
    """Otherwise Proxmox refuses the device while the app is down."""
    context = home.context()
    context.node = context.machine = None
    context.app, context.inventory = App("zigbee", "stateless", (), 0.0, 0.0, usb=("metal2", "stick")), INVENTORY
    context.plan = cast("Plan", SimpleNamespace(nodes={"metal2": NODE}))
    context.migration.planned_calls = lambda: [PlannedCall(*call) for call in MapUsbDevice("metal2", "stick").possible_calls(context)]
    assert check_by_id("permissions-suffice").run(context).message == "missing permissions: Mapping.Use in Proxmox"
    home.answers["privileges"] = {**home.answers["privileges"], "/mapping/usb/stick": ["Mapping.Use"]}
    assert check_by_id("permissions-suffice").run(context).verdict == "ok"


# ---- capacity ----


def test_plan_can_accept_that_an_app_waits(home: Home) -> None:
    home.source.put(pod("ollama", requests={GPU: "1"}))
    context = home.context()
    check = check_by_id("pods-fit-on-other-nodes")
    context.plan = accepting(context.plan, check.run(context).fixes[-1].to_copy)
    result = check.run(context)
    assert (result.verdict, result.message) == ("warn", f"these Pods will wait, as the plan accepts: ollama/ollama ({GPU})")
    home.source.put(pod("jellyfin", requests={GPU: "1"}))
    assert not check_by_id("pods-fit-on-other-nodes").run(home.context()).passes


def test_pods_have_to_fit_together(home: Home) -> None:
    """Each of them alone would fit."""
    home.source.put(*(pod(f"app{n}", memory="9Gi") for n in range(2)))
    assert "app1/app1 (memory)" in check_by_id("pods-fit-on-other-nodes").run(home.context()).message


def test_pods_of_a_daemon_set_need_no_room(home: Home) -> None:
    home.source.put(pod("agent", memory="100Gi", owner="DaemonSet"))
    assert check_by_id("pods-fit-on-other-nodes").run(home.context()).verdict == "ok"


def test_tunnel_device_is_on_every_machine(home: Home) -> None:
    """A VPN uses it."""
    home.source.put(pod("zerotier", volumes=[{"hostPath": {"path": "/dev/net/tun"}}]))
    assert check_by_id("pods-fit-on-other-nodes").run(home.context()).verdict == "ok"


def test_taint_keeps_pods_without_a_toleration_away(home: Home) -> None:
    for name in ("metal0", "metal1"):
        home.source.objects["Node", "", name]["spec"]["taints"] = [{"key": "gpu", "value": "yes", "effect": "NoSchedule"}]
    assert "taint gpu" in check_by_id("pods-fit-on-other-nodes").run(home.context()).message
    home.source.put(pod("web", tolerations=[{"key": "gpu", "operator": "Exists"}]))
    assert check_by_id("pods-fit-on-other-nodes").run(home.context()).verdict == "ok"


def test_pod_that_has_to_be_restarted_is_named(home: Home) -> None:
    """The operator is asked before its app is down."""
    home.source.put(budget("web"))
    result = check_by_id("drained-pods-come-back").run(home.context())
    assert result.verdict == "warn"
    assert "web/web" in result.message


def with_jellyfin(home: Home, side: str = "source", **spec: Any) -> Context:
    """Before a drain, outside the window of the app `jellyfin`. Its Deployment is `media/server`, and `media` is also the name of another app."""
    running = pod("media", **spec)
    running["metadata"]["ownerReferences"][0]["name"] = "server-6c8d"
    getattr(home, side).put(running, budget("media"), make_object("Deployment", "server", "media", spec={}))
    jellyfin = App("jellyfin", "stateless", (), 0.0, 0.0, window=parse_window("Sun 14:00-18:00"), select=(Selector("media"),))
    apps = {"jellyfin": jellyfin, "media": replace(jellyfin, name="media", select=(Selector("other"),))}
    context = home.context()
    context.key, context.plan = "", replace(Plan("", "UTC", PlannedCluster("k3s"), PlannedCluster("talos"), {}, {}, {}, (), {}, "", ""), apps=apps)
    if side == "target":
        context.migration.recorded = {"app/jellyfin": replace(INVENTORY, members=(Member("Deployment", "server", 1, "media"),))}.get
    return context


@pytest.mark.parametrize("side", ["source", "target"])
def test_pod_is_restarted_only_in_the_window_of_its_app_unless_the_plan_accepts_it(home: Home, side: str) -> None:
    context, check = with_jellyfin(home, side), check_by_id("drained-pods-come-back")
    refused = check.run(context)
    assert (refused.verdict, refused.message.partition(". ")[2]) == ("block", "jellyfin may be down only Sun 14:00-18:00")
    assert check.run(replace(context, key="pm-1a2b-7")).passes  # the drain has begun, and is completed
    assert check.run(replace(context, plan=accepting(context.plan, refused.fixes[-1].to_copy))).passes


def test_pod_of_an_unknown_app_blocks_a_drain_but_no_rollback(home: Home) -> None:
    context, check = with_jellyfin(home), check_by_id("drained-pods-come-back")
    del home.source.objects["Deployment", "media", "server"]
    home.source.hidden.add("Deployment")
    refused = check.run(context)
    assert (refused.verdict, refused.passes, "may not list Deployment" in refused.message) == ("unknown", False, True)
    assert check.run(replace(context, key="pm-1a2b-7", rolling_back=True)).passes


@pytest.mark.parametrize("side", ["source", "target"])
def test_users_are_told_about_the_app_that_has_the_workload(home: Home, side: str) -> None:
    context = with_jellyfin(home, side)
    assert interrupted_apps(context, side, "metal2") == ["jellyfin"]
    getattr(home, side).put(pod("media"))  # in the same namespace, but of none of the app's workloads
    assert interrupted_apps(context.refresh(), side, "metal2") == []


def test_relay_is_restarted_at_any_time(home: Home) -> None:
    context = with_jellyfin(home)
    home.source.objects["Pod", "media", "media"]["metadata"]["labels"][RELAY_LABEL] = "server"
    assert check_by_id("drained-pods-come-back").run(context).verdict == "ok"


@pytest.mark.parametrize(("selector", "verdict"), [({}, "ok"), ({"kubernetes.io/hostname": "metal2"}, "block")])
def test_database_must_keep_a_node(home: Home, selector: dict[str, str], verdict: str) -> None:
    """Its rows are counted and dumped on K3s before it moves."""
    context = with_jellyfin(home)
    context.plan = accepting(context.plan, "node/metal2:waiting:jellyfin")
    home.source.objects["Pod", "media", "media"]["spec"]["nodeSelector"] = selector
    app = replace(
        INVENTORY, members=(Member("Deployment", "server", 1, "media"),), hosts=(), databases=(Database("media", "server", "main", "postgres"),)
    )
    context.migration.expected = lambda _: app
    assert check_by_id("waiting-apps-can-move").run(context).verdict == verdict


def test_question_before_a_drain_names_the_apps_that_it_interrupts(home: Home) -> None:
    assert "Requests to jellyfin can fail" in check_by_id("pods-fit-on-other-nodes").run(with_jellyfin(home)).for_the_question


def test_pods_may_wait_when_all_apps_and_users_have_left_k3s(home: Home) -> None:
    context, check = with_jellyfin(home, requests={GPU: "1"}), check_by_id("pods-fit-on-other-nodes")
    assert check.run(context).verdict == "block"
    context.migration.reached = lambda _, state: state == "committed"
    assert check.run(context).verdict == "warn"


def test_waiting_pod_is_accepted_by_the_name_of_its_app(home: Home) -> None:
    context, check = with_jellyfin(home, requests={GPU: "1"}), check_by_id("pods-fit-on-other-nodes")
    assert "- node/metal2:waiting:jellyfin" in check.run(context).fix
    assert not check.run(replace(context, plan=accepting(context.plan, "node/metal2:waiting:grocy", "node/metal2:waiting:media"))).passes
    by_namespace = Acceptance("node/metal2", "waiting", "media", is_prefix=True)  # as earlier releases advised for `accept-waiting`
    assert check.run(replace(context, plan=replace(context.plan, acceptances=(by_namespace,)))).passes
    assert check.run(replace(context, plan=accepting(context.plan, "node/metal2:waiting:jellyfin"))).passes


def test_requests_of_a_pod_are_those_of_the_scheduler() -> None:
    """An init container runs before the others, a sidecar beside them."""
    spec = {
        "containers": [{"resources": {"requests": {"cpu": "250m"}, "limits": {"memory": "1Gi"}}}],
        "initContainers": [{"resources": {"requests": {"cpu": "2"}}}, {"restartPolicy": "Always", "resources": {"requests": {"cpu": "100m"}}}],
    }
    assert requests_of({"spec": spec}) == {"cpu": 2.0, "memory": 2.0**30, "pods": 1.0}


@pytest.mark.parametrize(("text", "value"), [("250m", 0.25), ("1Gi", 2.0**30), ("44000M", 4.4e10), ("110", 110.0), (4, 4.0)])
def test_quantity_is_read(text: Any, value: float) -> None:
    assert quantity(text) == pytest.approx(value)


# ---- etcd members after the conversion, and after a rollback ----


def test_member_is_removed_when_its_node_is_gone_or_k3s_says_so(home: Home) -> None:
    """An unhealthy member does not vote either, but still counts for the quorum."""
    check = check_by_id("k3s-member-is-removed")
    assert check.run(home.context()).verdict == "not-yet"
    for reason, verdict in (("Unhealthy", "not-yet"), ("MemberIsLearner", "not-yet"), ("NotAMember", "ok")):
        home.source.put(server("metal2", voter=False, reason=reason))
        assert check.run(home.context()).verdict == verdict
    home.source.put(server("metal2", voter=False, reason="Unhealthy"))
    home.source.objects["Node", "", "metal2"]["metadata"]["annotations"] = {"etcd.k3s.cattle.io/removed-node-name": "metal2-1a2b3c4d"}
    assert check.run(home.context()).verdict == "ok"
    del home.source.objects["Node", "", "metal2"]
    assert check.run(home.context()).verdict == "ok"
    home.source.put(server("metal1", voter=False))
    assert check.run(home.context()).verdict == "not-yet"


def test_machine_does_not_return_while_k3s_removes_its_member(home: Home) -> None:
    """The removal can succeed minutes later, and would stop the server that has returned."""
    pending = home.source.objects["Node", "", "metal2"]
    removed, none_pending = check_by_id("k3s-member-is-removed"), check_by_id("k3s-removes-no-member")
    assert none_pending.run(home.context()).verdict == "ok"
    pending["metadata"]["annotations"] = {"etcd.k3s.cattle.io/remove": "true"}
    assert [check.run(home.context()).verdict for check in (removed, none_pending)] == ["not-yet", "not-yet"]
    pending["status"]["conditions"][1].update(status="False", reason="Unhealthy")
    assert [check.run(home.context()).verdict for check in (removed, none_pending)] == ["not-yet", "not-yet"]
    pending["status"]["conditions"][1]["reason"] = "NotAMember"
    assert [check.run(home.context()).verdict for check in (removed, none_pending)] == ["ok", "ok"]
    pending["metadata"]["deletionTimestamp"] = "2026-01-10T08:00:00Z"
    assert [check.run(home.context()).verdict for check in (removed, none_pending)] == ["not-yet", "not-yet"]
    del home.source.objects["Node", "", "metal2"]
    assert [check.run(home.context()).verdict for check in (removed, none_pending)] == ["ok", "ok"]


def test_server_is_back_when_it_is_ready_and_votes(home: Home) -> None:
    check = check_by_id("k3s-server-is-back")
    assert check.run(home.context()).verdict == "ok"
    home.source.put(server("metal2", voter=False))
    assert "does not vote" in check.run(home.context()).message
    home.source.put(server("metal2", ready=False))
    assert "not Ready" in check.run(home.context()).message
    del home.source.objects["Node", "", "metal2"]
    assert "not a K3s node" in check.run(home.context()).message


@pytest.mark.parametrize("id_", [*IDS, *AFTER])
def test_check_without_a_node_does_not_claim_that_it_is_converted(home: Home, id_: str) -> None:
    """A task runs some of these checks for the whole cluster, or for each machine of the plan."""
    context = home.context()
    context.plan = replace(context.plan, nodes={context.node.name: context.node})
    context.node = context.machine = None
    result = run_check(context, "task/a", check_by_id(id_), NOW, lambda _: None).result
    if id_ in ("k3s-service-can-be-controlled", "machine-firmware-fits", "vm-can-be-changed"):
        assert result.message == "nodes checked: 1"
    else:
        assert result.passes == (id_ in OF_THE_CLUSTER)


@pytest.mark.parametrize(
    ("firmware", "vm", "tag", "verdict"),
    [
        ("uefi", 0, "v1.14.1", "block"),
        ("uefi", 0, "v1.14.9", "ok"),
        ("uefi", 0, "v1.14.10", "ok"),
        ("bios", 0, "v1.14.1", "ok"),
        ("uefi", 104, "v1.14.1", "ok"),
    ],
)
def test_installer_that_can_fail_after_the_erasure_is_refused_on_a_pc_with_uefi(home, firmware, vm, tag, verdict):
    home.answers.update(vm={**VM, "firmware": firmware}, output=f"{firmware}\nx86_64\nsse4_2\n")
    home.node = replace(NODE, vm=vm, machine=replace(SETTINGS, installer=f"factory.talos.dev/metal-installer/abc:{tag}"))
    assert check_by_id("machine-firmware-fits").run(home.context()).verdict == verdict


@pytest.mark.parametrize(
    ("printed", "vm", "verdict", "text"),
    [
        ("bios\naarch64\n\nRaspberry Pi 4 Model B\n", 0, "block", "board: rpi_generic"),
        ("uefi\naarch64\n\nRadxa ROCK 5B\n", 0, "block", "Radxa ROCK 5B"),
        ("bios\narmv7l\n\n\n", 0, "block", "retire it"),
        ("uefi\nriscv64\n\n\n", 0, "block", "is riscv64"),
        ("bios\nx86_64\n\n\n", 0, "block", "without SSE4.2"),
        ("bios\nx86_64\n\n\n", 104, "ok", "is amd64"),
        ("uefi\naarch64\n\n\n", 0, "ok", "is arm64"),
        ("uefi\naarch64\n\nlinux,dummy-virt\n", 104, "block", "iso: local:iso/talos-arm64.iso"),
        ("bios\n", 0, "unknown", "cannot be read"),
    ],
)
def test_iso_has_to_fit_the_board_and_its_processor(home, printed, vm, verdict, text):
    home.answers["output"] = printed
    home.node = replace(NODE, vm=vm, machine=replace(SETTINGS, iso="local:iso/talos-amd64.iso"))
    result = check_by_id("machine-firmware-fits").run(home.context())
    assert result.verdict == verdict
    assert text in result.message + result.fix


@pytest.mark.parametrize(
    ("hours", "spec", "is_mounted", "verdict"),
    [
        (3, {}, True, "ok"),
        (31, {}, True, "block"),
        (31, {}, False, "skip"),  # its app has moved
        (31, {"paused": True}, True, "skip"),
    ],
)
def test_conversion_needs_a_fresh_backup_of_each_claim_in_use(home, hours, spec, is_mounted, verdict):
    spec = {"sourcePVC": "data", "trigger": {"schedule": "0 */6 * * *"}, **spec}
    home.source.put(
        make_object("ReplicationSource", "notes", "notes", spec=spec, status={"lastSyncTime": (NOW - timedelta(hours=hours)).isoformat()})
    )
    home.source.put(pod("notes", volumes=[{"persistentVolumeClaim": {"claimName": "data"}}] if is_mounted else []))
    context = home.context()
    result = check_by_id("backup-is-fresh").run(context)
    assert (result.verdict, f" {hours}h" in result.message) == (verdict, verdict != "skip")


@pytest.mark.world("subprocess")
@pytest.mark.parametrize(
    ("model", "board", "devices", "verdict"),
    [
        ("Raspberry Pi Compute Module 4 Rev 1.1", "rpi_generic", ("mmcblk0", "mmcblk0boot0"), "block"),
        ("Raspberry Pi Compute Module 4 Rev 1.1", "rpi_generic", ("mmcblk0",), "ok"),
        ("Turing Machines RK1", "turingrk1", ("mmcblk0", "mmcblk0boot0"), "block"),
        ("Turing Machines RK1", "turingrk1", ("mmcblk0", "mmcblk1", "mmcblk1boot0"), "ok"),
        ("Radxa ROCK 5B", "rock5b", ("mmcblk0", "mmcblk0boot0"), "ok"),
    ],
)
def test_board_is_refused_if_talos_overwrites_the_emmc_with_its_system(home, tmp_path, model, board, devices, verdict):
    """The system is on mmcblk0."""
    for device in devices:
        (tmp_path / device).touch()

    def output(_machine, line):
        if "lsblk" not in line:
            return f"bios\naarch64\n\n{model}\n"
        lsblk = 'lsblk() { case $5 in *mmcblk0) printf "\\n/boot\\n/\\n" ;; *) echo ;; esac; }; '
        return subprocess.run(["sh", "-c", lsblk + line.replace("/dev", str(tmp_path))], capture_output=True, text=True, check=True).stdout

    home.output, home.node = output, replace(NODE, vm=0, board=board)
    result = check_by_id("machine-firmware-fits").run(home.context())
    assert result.verdict == verdict
    assert ("- node/metal2:emmc" in result.fix) == (verdict == "block")
