"""Writes the files of a plan: `phases/`, and what its commands apply in `talos/`."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Any

from portkey_migrate.apps.after_start.check import plan_lines
from portkey_migrate.apps.after_start.vault import sealed_servers
from portkey_migrate.apps.objects.choice import proposed_kinds
from portkey_migrate.core.cluster.workloads import PROMETHEUS
from portkey_migrate.core.model import API_VERSION, Selector, value_at
from portkey_migrate.core.model.known_products import PRODUCTS
from portkey_migrate.core.model.plan import PlatformNames
from portkey_migrate.core.model.versions import PROPOSED_TALOS
from portkey_migrate.core.model.ways import COPY
from portkey_migrate.core.plan.secrets import is_secret_key
from portkey_migrate.core.text import listed
from portkey_migrate.core.yaml_writer import Setting, decide, entry, one_of, value
from portkey_migrate.data.memory.recognition import CACHE, DATA, workloads_to_decide
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.assignment.objects import CLAIM
from portkey_migrate.inspection.network.routes import ANY_HOST
from portkey_migrate.inspection.nodes.devices import NVIDIA_LABEL, NVIDIA_RUNTIME
from portkey_migrate.inspection.nodes.machine_data import CLAIMS
from portkey_migrate.inspection.nodes.placement import quantity
from portkey_migrate.inspection.platform.components import Component
from portkey_migrate.inspection.storage.ways import LONGHORN
from portkey_migrate.machines.talos.disks import disk_for, image_bytes
from portkey_migrate.planning.files import relocations
from portkey_migrate.planning.files.connection_wait import connection_wait_lines
from portkey_migrate.planning.files.folders import may_keep_a_disk, method_line, volume_lines
from portkey_migrate.planning.files.phases import Phase, Row, phases
from portkey_migrate.planning.home import Home, left_out, unaccounted
from portkey_migrate.planning.k3s.apps import FoundApp
from portkey_migrate.planning.k3s.machines import Machine
from portkey_migrate.planning.k3s.networks import networks_of
from portkey_migrate.planning.k3s.products import unusual_names
from portkey_migrate.planning.kubernetes_version import kubernetes_for_talos
from portkey_migrate.planning.order.order import SOAK
from portkey_migrate.planning.order.order_patches import order_files
from portkey_migrate.planning.platform import charts, cilium, copied, doubts, gitops, ingress, installs, talos_pools
from portkey_migrate.planning.platform.addresses import AT_NODES, serves_at_nodes
from portkey_migrate.planning.talos import machine_patches, schematics
from portkey_migrate.planning.talos.machine_settings import common_settings, own_settings
from portkey_migrate.systems.talos.documents import SCHEMATIC
from portkey_migrate.systems.talos.network import K3S_PODS

_IN_MEMORY = "Redis or Valkey does not save to a PVC. cache: its keys may be lost. data (a queue): give it a PVC (docs/reference/special-apps.md)"
_WIDTH = 100  # of a row that is written in one line
_SMALLEST_DISK = 50  # GiB
_ADDRESSES = "IP addresses for Services on Talos. Nothing else in your network may use them."


def files(home: Home) -> dict[str, str]:
    """The text of each file, by its path beside `phases/`."""
    out = {"phases/migration.yaml": migration(home), "phases/apps.yaml": apps(home), **phase_files(phases(home))}
    out |= order_files(home.order)
    patches = dict(home.longhorn_disks.files()) | machine_patches.files(home)
    return out | dict(_manifests(home)) | schematics.files(home) | gitops.files(home) | patches


# ---- migration.yaml ----


def migration(home: Home) -> str:
    source, target = home.products
    lines = ["# Written by `migrate init` from what runs on K3s. Change whatever is wrong."]
    lines += [f"schema: {API_VERSION}", entry("name", home.name), entry("timezone", home.timezone, "applies to all times in this plan"), ""]
    for side, kind, products in (("source", "k3s", source), ("target", "talos", target)):
        lines += [f"{side}:", f"  kind: {kind}", f"  gitops: {products.gitops}", f"  ingress: {products.ingress}"]
        names = unusual_names(home.source, products) if side == "source" else _names_on_talos(home)
        lines += [f"  {entry(key, name)}" for key, name in names.items()]
        keys = _k3s if side == "source" else _new_cluster if home.converts_machines else _existing_cluster
        lines += [f"  {line}" for line in keys(home)]
        lines.append("")
    if home.all_at_once:
        place = decide("a restic repository on another computer, such as rest:http://192.168.1.5:8000/home")
        lines += ["all-at-once: # all apps are down until all nodes run Talos", "  outage: 8h", f"  {entry('exports', place)}", ""]
    lines += connection_wait_lines(home)
    lines += ["accept-losses: # what you accept may stop working after a move; `migrate preflight` prints the lines to add", ""]
    if kinds := proposed_kinds(key for app in home.assignment.apps.values() for key in (*app.owned, *app.shared)):
        harm = "repeat a task, such as a restore" if home.all_at_once else "act outside the cluster"
        lines += [f"copy-kinds: # custom resources that move with their apps; remove a kind whose copy would {harm}"]
        lines += [*(f"  - {value(kind)}" for kind in kinds), ""]
    if any(proposal.databases for proposal in home.proposals.values()):
        lines += [entry("database-dumps", f"~/{home.name}-database-dumps", "on your computer")]
    if home.converts_machines:
        lines += [
            entry("etcd-snapshots", f"~/{home.name}-etcd-snapshots", "on your computer; contains secrets"),
            "",
            *(_WITHOUT_PROXMOX if (usual := schematics.usual_machine(home)) and not usual.vm else ()),
            "nodes: # in the order in which they are converted",
        ]
        for machine in sorted(home.converted, key=lambda machine: home.order.machines.index(machine.name)):
            lines += [f"  {line}" for line in _node(home, machine)]
        lines += _NEW_VM if any(machine.vm for machine in home.converted) else ()
        lines += [f"  # {name} is retired: it stays in K3s until the end, and is not converted to Talos" for name in home.retired]
    else:
        lines += [
            *([""] if lines[-1] else []),
            "# The K3s nodes stay as they are:",
            *(f"# {one.name} ({one.address}): {one.description}" for one in home.machines),
        ]
    lines += [*_node_names(home), *relocations.decision_lines(home), *_components(home), *_leave_behind(home), *_not_copied(home)]
    without_app = unaccounted(home, ingress.data_with_copied_certificates(home))
    missing = [*without_app, *left_out(home, copied.arriving(home)), *doubts.of_platform(home)]
    missing += [*ingress.doubts(home), *schematics.doubts(home), *machine_patches.doubts(home)]
    if missing:
        lines += ["", "# `migrate lint` shows each of these lines until you delete it.", "doubts:", *(f"  - {value(one)}" for one in missing)]
    return _text(lines)


def _node_names(home: Home) -> list[str]:
    """If the plan converts machines, its order works only with the first name. Before Talos has a node, there is nothing to choose."""
    lines = [f"  {entry(old, new[0] if home.converts_machines else one_of(new))}" for old, new in home.order.node_names.items() if new]
    return ["", "node-names: # apps select these nodes by name; their copies on Talos select the replacement node", *lines] if lines else []


def _names_on_talos(home: Home) -> dict[str, str]:
    """A copied Argo CD keeps the namespace that it has on K3s."""
    names = unusual_names(home.target, home.products[1]) if home.target is not None else {}
    for component in (component for component in copied.components(home) if PRODUCTS["argocd"] in component.products):
        if component.workloads[0].namespace != PlatformNames.argocd_namespace:
            names["argocd-namespace"] = component.workloads[0].namespace
    return names


def _components(home: Home) -> list[str]:
    undecided = (component for component in copied.components(home) if component.needs_decision)
    lines = [f"  {entry(one.name, decide(_choices(one)), listed([key.name for key in one.workloads]))}" for one in undecided]
    lines += [f"  {entry(name, 'leave', reason)}" for name, reason in copied.left_by_init(home, copied.fates(home).terms).items()]
    return ["", "components: # a carried one runs on both clusters until K3s is off, even if it acts outside them", *lines] if lines else []


def _choices(component: Component) -> list[str]:
    """The usual one comes first. The copy of Flux runs without its operator, whose FluxInstance would deploy the directory of K3s."""
    return ["leave", "carry"] if PRODUCTS["flux-operator"] in component.products else ["carry", "leave"]


def _not_copied(home: Home) -> list[str]:
    lines = []
    for reason, names in copied.not_copied(home).items():
        lines += [f"  {value(reason)}:", *(f"    - {value(name)}" for name in names)]
    return ["", "not-copied: # your additions to the platform that stay on K3s. To move one, add it to a task's `copies`", *lines] if lines else []


def _leave_behind(home: Home) -> list[str]:
    """What no app takes along, as comments: giving it up is the operator's decision."""
    names: dict[str, set[str]] = defaultdict(set)
    for data in home.data_without_app:
        names[data.key].add(data.name)
    for key in home.assignment.unaccounted():
        if key.kind == CLAIM:
            names[CLAIMS].add(f"{key.namespace}/{key.name}")
        else:
            names["objects"].add(key.as_in_plans)
    lines = [line for key, found in names.items() for line in (f"#   {key}:", *(f"#     - {value(name)}" for name in sorted(found)))]
    return ["", "# No app moves these to Talos. Uncomment what may be lost with K3s.", "# leave-behind:", *lines] if lines else []


_WITHOUT_PROXMOX = (
    "# Are these Proxmox VE VMs? Add `proxmox` to your settings, and run `migrate init --replan`.",
    "# Other machines: Talos replaces K3s on their disk, unless `install-disk: /dev/disk/by-id/NAME` selects another. K3s then stays for a rollback.",
)
_NEW_VM = (
    "  # For an additional VM, add a line like this one, and run `migrate init --replan`:",
    "  # NAME: { vm: 120, becomes: worker, new: { host: PROXMOX-HOST, ip: 192.0.2.20, cpu: 4, memory: 8192 } }",
)


def _k3s(home: Home) -> Iterator[str]:
    if home.converts_machines and (pods := str(networks_of(home.source).pods)) != K3S_PODS:
        yield entry("pods", pods, "Talos gets none of the routes that the nodes have to this CIDR")
    if home.zone_of_k3s:
        yield entry("timezone", home.zone_of_k3s, "the time zone of the K3s server; CronJobs and Pods that use it keep it on Talos")
    if vms := {machine.name: machine.vm for machine in home.machines if machine.vm and machine not in home.converted}:
        yield entry("vms", vms, "in Proxmox; each needs a snapshot before data moves")
    if home.generated_secrets not in ([], list(PlatformNames.global_secrets)):
        yield entry("global-secrets", home.generated_secrets, "a Job generates passwords in these namespaces")


def _new_cluster(home: Home) -> Iterator[str]:
    """What a Talos cluster needs that `migrate` creates."""
    yield entry("vip", decide("a free IP address in your network for the API server"), "must differ from the IP address of K3s")
    for key, choice in zip(("pods", "services"), home.new_networks, strict=True):
        yield entry(key, str(choice.network), f"{choice.why_other or 'as on K3s'}; it cannot be changed later")
    yield entry("talos", PROPOSED_TALOS)
    yield entry("kubernetes", *kubernetes_for_talos(home))
    yield "machines: # defaults for all Talos nodes; a node can override them"
    yield from (f"  {entry(key, *setting)}" for key, setting in common_settings(home).items())
    if vms := [machine for machine in home.converted if machine.vm]:
        nodes = home.source.all("Node")
        example = f"local:iso/nocloud-{vms[0].architecture}.iso"
        yield "  " + entry("iso", decide(f"the ISO that {SCHEMATIC} names, once it is in Proxmox, such as {example}"))
        moved = [mount for mount in home.mounts if mount.way == COPY and mount.apps]
        claims = sum(quantity(mount.size) for mount in moved)
        with_longhorn = LONGHORN in (home.products[1].volumes, *(mount.storage for mount in moved))
        disk = max(disk_for(claims + image_bytes(nodes, home.source.all("Pod")), with_longhorn=with_longhorn), _SMALLEST_DISK)
        yield "  " + entry("disk", disk, "GiB; fits all copied PVCs when they are full. `migrate preflight` measures them" if claims else "GiB")


def _existing_cluster(home: Home) -> Iterator[str]:
    systems = (str(value_at(node, "status.nodeInfo.osImage")) for node in home.on_talos.all("Node"))
    version = next((system.removeprefix("Talos (").rstrip(")") for system in systems if system.startswith("Talos (")), PROPOSED_TALOS)
    if any(may_keep_a_disk(home, app) for app in home.apps):
        yield entry("talos", version, "talosctl needs this minor version to mount a disk")


def _node(home: Home, machine: Machine) -> list[str]:
    """One line, unless a key needs a comment of its own."""
    settings = own_settings(home, machine)
    settings["becomes"] = Setting("controlplane" if machine.name in home.order.control_planes else "worker")
    settings |= {} if machine.server else {"agent": Setting(value=True)}
    comment = machine.description
    if waiting := home.order.waiting.get(machine.name):
        settings["accept-waiting"] = Setting(decide([list(waiting), []]))
        comment += f". No other node can run {', '.join(waiting)}. Do you accept downtime from this drain until the move to Talos?"
    if "board" in settings or any(setting.comment for setting in settings.values()):
        return [entry(machine.name, None, comment), *(f"  {entry(key, *setting)}" for key, setting in settings.items())]
    return [entry(machine.name, {key: setting.value for key, setting in settings.items()}, comment)]


# ---- apps.yaml ----


def apps(home: Home) -> str:
    lines = ["# How each app moves. `migrate` reads from the cluster which workloads, volumes and Secrets an app has."]
    lines += ["# `http` is the path of the app's readiness probe (default: `/`). `tell` is a message for the app's users.", "defaults:"]
    lines += [
        "  outage: 5m # the longest allowed downtime, including the time for a rollback",
        f"  soak: {SOAK / 3600:.0f}h",
        "  trial: run # a failed `migrate try app NAME` blocks the all-at-once migration"
        if home.all_at_once
        else "  trial: run # starts each app on a copy of its data before its downtime",
        "",
        "apps:" if home.apps else "apps: {}",
    ]
    for app in home.apps:
        lines += app_entry(home, app)
    return _text(lines)


def app_entry(home: Home, app: FoundApp) -> list[str]:
    """The lines of one app."""
    proposal = home.proposals[app.name]
    notes = [proposal.reason, f"it calls {', '.join(app.calls)}" if app.calls else "", f"it runs only on {', '.join(app.nodes)}" if app.nodes else ""]
    notes += [f"clients reach it at {', '.join(app.addresses)}"] if app.addresses else []
    lines = ["  " + entry(app.name, None, "; ".join(note for note in notes if note)), f"    {method_line(home, app)}"]
    if app.select:
        lines.append("    " + entry("select", [_selector(selector) for selector in app.select]))
    left_out_here = ("volumes", "concurrent-shares") if home.all_at_once else ("volumes",)
    lines += ["    " + entry(key, setting) for key, setting in proposal.settings.items() if key not in left_out_here]
    lines += [f"    {line}" for line in volume_lines(home, app)]
    lines += [f"    {line}" for line in relocations.data_lines(home, app.name)]
    lines += [f"    {line}" for line in memory_lines(home.assignment, app.name)]
    if app.installed:
        with_history = "Talos has it with 0 replicas. To give up the Prometheus history, remove Prometheus from `select`"
        alone = "Talos has its own Prometheus, whose Alertmanager needs 0 replicas"
        lines.append(f"    installed: true # {with_history if any(key.kind == PROMETHEUS for key in app.workloads) else alone}")
    if proposal.uncopied_folders:
        advice = "Otherwise put their files into a PVC"
        question = f"[{', '.join(proposal.uncopied_folders)}] if the app does not need these directories on its K3s node. {advice}"
        lines.append("    " + entry("leave-behind", decide(question)))
    if (http := _http(app)) != "/":
        lines.append(
            "    " + entry("http", http, "null: it does not speak HTTP there" if not isinstance(http, str) and None in http.values() else "")
        )
    after_start = [server.after_start for server in sealed_servers(home.assignment, app.name) if server.is_certain]
    if may_keep_a_disk(home, app) and not home.all_at_once:
        lines.append("    outage: 30m # includes the time to move a disk")
    elif after_start and not home.all_at_once:
        lines.append("    outage: 15m # includes the time to unseal it")
    elif proposal.method == "database":
        lines.append("    outage: 10m")
    lines += [f"    {line}" for line in _devices(home, app)]
    lines += [f"    {line}" for line in plan_lines(after_start)] if after_start else []
    if proposal.tell and not home.all_at_once:  # there, all apps share one downtime
        lines.append("    " + entry("tell", proposal.tell))
    return lines


def _selector(selector: Selector) -> dict[str, Any]:
    return {"namespace": selector.namespace, **({"names": list(selector.names)} if selector.names else {})}


def _devices(home: Home, app: FoundApp) -> Iterator[str]:
    """What has to be done for a device that the operator carries to Talos. If everything moves at once, it stays in its machine."""
    if not app.carries_device or home.all_at_once:
        return
    with_usb = [machine.name for machine in home.machines if any(device.startswith("usb") for device in machine.devices)]
    holders = app.nodes or with_usb
    others = [name for name in home.order.machines if name not in holders]  # the first one runs Talos at the turn of any app
    on_talos = f"Is the device of {app.name} connected to a Talos node on which the app can run?"
    on_k3s = f"Is the device of {app.name} connected to {' or '.join(app.nodes) or 'its K3s node'} again?"
    if home.converts_machines and others and (vms := [name for name in holders if name in with_usb]):
        mapping = decide("the name of the device's mapping in Proxmox (Datacenter, Resource Mappings)")
        yield entry("usb", {"node": one_of(others), "mapping": mapping}, "the Talos node that gets the device")
        on_talos = f"Plug the USB device of {app.name} into the Proxmox host of its Talos node: {_hosts_of(home, others)}. Is it there?"
        on_k3s = f"Plug the USB device of {app.name} back into the Proxmox host of its K3s node: {_hosts_of(home, vms)}. Is it there?"
    yield "while-stopped:"
    yield "  " + entry("talos", on_talos)
    yield "  " + entry("k3s", on_k3s)


def _hosts_of(home: Home, nodes: Sequence[str]) -> str:
    hosts = {machine.name: machine.host for machine in home.machines}
    hosts |= {name: node.new["host"] for name, node in home.answers.plan.nodes.items() if node.new} if home.answers else {}
    return ", or ".join(f"{hosts[name]} for {name}" if hosts.get(name) else name for name in nodes)


def _http(app: FoundApp) -> str | dict[str, str | None]:
    paths = {host.partition(".")[0]: path for host, path in app.hosts.items() if ANY_HOST not in host}
    if len(set(paths.values())) == 1 and (only := next(iter(paths.values()))):
        return only
    return {name: path for name, path in paths.items() if path != "/" and not is_secret_key(name)} or "/"


# ---- phases ----


def phase_files(found: Sequence[Phase]) -> dict[str, str]:
    names = [f"{number}-{phase.name}" for number, phase in enumerate(found)]
    return {f"phases/{name}.yaml": _phase(phase, before) for phase, name, before in zip(found, names, ["", *names], strict=False)}


def _phase(phase: Phase, before: str) -> str:
    lines = [f"# {phase.comment}"] if phase.comment else []
    lines.append(entry("goal", phase.goal))
    if before:
        lines.append(entry("needs", {f"phase/{before}": "closed"}))
    lines += ["", "do:", *(f"  {line}" for row in phase.rows for line in _row(row))]
    return _text(lines)


def _row(row: Row) -> list[str]:
    if isinstance(row, list):
        line = f"- {value([item.values for item in row])}"
        return [line] if len(line) <= _WIDTH else [f"{' ' if n else '-'} - {value(item.values)}" for n, item in enumerate(row)]
    first, *others = row.values.items()
    if first[0] in ("node", "app"):
        return [f"- {entry(first[0], first[1], '') if not others else value(row.values)}" + (f" # {row.comment}" if row.comment else "")]
    return [f"- {entry(*first, row.comment)}", *(line for key, data in others for line in _task_key(key, data))]


def _task_key(key: str, data: Any) -> list[str]:
    if key == "copies" or (key == "run" and isinstance(data[0], list)):
        return [f"  {key}:", *(f"    - {value(item)}" for item in data)]
    if key == "overrides":
        return ["  overrides:", *(f"    {value(path)}: {value(new)}{reason and f' # {reason}'}" for path, (new, reason) in data.items())]
    return [f"  {entry(key, data)}"]


# ---- what the commands apply ----


def _manifests(home: Home) -> Iterator[tuple[str, str]]:
    label = {"pod-security.kubernetes.io/enforce": "privileged"}
    if privileged := charts.privileged_namespaces(home):
        documents = [{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": label}} for name in privileged]
        yield installs.NAMESPACES_FILE, _documents("Namespaces whose Pods may access their host, as all Pods on K3s may.", documents)
    if home.with_nvidia:
        runtime = {"handler": NVIDIA_RUNTIME, "scheduling": {"nodeSelector": {NVIDIA_LABEL: "true"}}}
        document = {"apiVersion": "node.k8s.io/v1", "kind": "RuntimeClass", "metadata": {"name": NVIDIA_RUNTIME}, **runtime}
        yield installs.RUNTIME_CLASS_FILE, _documents("Pods with this RuntimeClass start only on nodes with an NVIDIA GPU.", [document])
    if metallb := next((release for release in charts.releases(home) if release.component.name == "metallb"), None):
        yield "talos/addresses.yaml", _documents(_ADDRESSES, talos_pools.for_metallb(home, metallb.namespace))
    if home.converts_machines:
        values = cilium.values_of_the_home(home)
        if addresses := cilium.published_definitions(home).values():
            lines = ["# The Gateway API CRDs that Cilium needs.", "resources:", *(f"  - {value(address)}" for address in addresses)]
            yield f"{cilium.SOURCES_OF_DEFINITIONS}/kustomization.yaml", _text(lines)
        if serves_at_nodes(home):
            yield "talos/cilium.yaml", values + AT_NODES
            return
        spec = {"loadBalancerIPs": True}  # `externalIPs` would take addresses from the machines of K3s (facts/cilium#external-ips)
        policy = {"apiVersion": "cilium.io/v2alpha1", "kind": "CiliumL2AnnouncementPolicy", "metadata": {"name": "all"}, "spec": spec}
        yield "talos/cilium.yaml", values
        yield "talos/load-balancer.yaml", _documents(_ADDRESSES, [*talos_pools.for_cilium(home), policy])


def _documents(comment: str, documents: Sequence[dict[str, Any]]) -> str:
    return f"# {comment}\n" + "---\n".join("".join(f"{entry(key, data)}\n" for key, data in one.items()) for one in documents)


def _text(lines: Sequence[str]) -> str:
    return "\n".join(lines).rstrip("\n") + "\n"


def memory_lines(assignment: Assignment, app: str) -> list[str]:
    """The key `in-memory` of an app."""
    questions = [f"  {entry(name, decide([CACHE, DATA]))}" for name in dict.fromkeys(workloads_to_decide(assignment, app))]
    return [entry("in-memory", None, _IN_MEMORY), *questions] if questions else []
