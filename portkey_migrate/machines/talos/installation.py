"""Checks that Talos can be installed on a machine: its disk, its network, the time and the secrets. Most run before the machine leaves K3s.

For a task, they check every machine of the plan that is still a node of K3s.
"""

import re
from base64 import b64encode
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial, wraps
from pathlib import Path
from typing import Any

from portkey_migrate.core.checks import CheckFunction, check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import TEMPLATES, containers_of, pod_spec
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.findings import judged, report
from portkey_migrate.core.hints import FileEdit, Fix, file_lines
from portkey_migrate.core.model import Node, Plan, value_at
from portkey_migrate.core.model.findings import Finding
from portkey_migrate.core.model.hardware import Hardware
from portkey_migrate.core.model.results import (
    CheckResult,
    Marks,
    block,
    not_yet,
    ok,
    skip,
    unknown,
    warn,
    worst_of,
)
from portkey_migrate.core.model.talos_settings import address_problems, fails_with_uefi
from portkey_migrate.core.model.versions import PROPOSED_TALOS
from portkey_migrate.core.text import shell_line
from portkey_migrate.inspection.nodes import k3s_servers
from portkey_migrate.inspection.nodes.k3s_servers import service_of
from portkey_migrate.machines.drain import hosts_that_wait
from portkey_migrate.machines.k3s import dhcp
from portkey_migrate.machines.own_node import own_node
from portkey_migrate.machines.talos import boards, links
from portkey_migrate.machines.talos.discovery import address_of, control_plane_addresses, hardware_of, other_owner_of_mac, survey
from portkey_migrate.machines.talos.usb_adapters import missing_drivers
from portkey_migrate.machines.talos.vlan_filter import filtered_vlans
from portkey_migrate.systems.k3s.hardware import WIFI
from portkey_migrate.systems.k3s.hosts import hosts_of
from portkey_migrate.systems.k3s.k3s_service import read_mappings
from portkey_migrate.systems.registry import REGISTRY, parse, registry_of
from portkey_migrate.systems.talos import network
from portkey_migrate.systems.talos.api import talos_of
from portkey_migrate.systems.talos.configuration import installer_of
from portkey_migrate.systems.talos.documents import documents_in, documents_of, sets_time
from portkey_migrate.systems.talos.private_folder import private_copy_command
from portkey_migrate.systems.talos.schematics import upload_of

_CASES = "test_talos_installation.py"
NAME_A_TIME_SERVER = file_lines(
    "# in a file that `target.machines.patches` lists:", "apiVersion: v1alpha1", "kind: TimeSyncConfig", "ntp: {servers: [ADDRESS]}"
)


def of_each_machine(judge: Callable[[Context, Node, str, Hardware], Iterator[CheckResult]]) -> CheckFunction:
    """The check has the worst of the results that `judge` yields for each node, its address and its hardware."""

    @wraps(judge)
    def check_all(context: Context) -> CheckResult:
        results: list[CheckResult] = []
        for node, address, hardware in _machines(context):
            results += [unknown(hardware.unread, Fix(to_copy="migrate doctor"))] if hardware.unread else judge(context, node, address, hardware)
        return worst_of(results, skip("no K3s node was read"))

    return check_all


def _machines(context: Context) -> Iterator[tuple[Node, str, Hardware]]:
    if context.node is None:
        yield from k3s_machines(context)
    elif context.machine is not None and context.machine.hardware is not None:
        yield context.node, context.machine.address, context.machine.hardware


def k3s_machines(context: Context) -> Iterator[tuple[Node, str, Hardware]]:
    for found in context.list("source", "Node"):
        node, address = context.plan.nodes.get(found["metadata"]["name"]), k3s_servers.address_of(found)
        if node is not None and node.new is None:
            yield node, address, context.remembered(f"hardware of {node.name}", partial(survey, context, node, address))


def addresses_of_k3s(context: Context) -> set[str]:
    """The names and addresses of the machines that are converted, and the addresses of Services."""
    nodes = [k3s_servers.address_of(found) for found in context.list("source", "Node") if found["metadata"]["name"] in context.plan.nodes]
    ingresses = (ingress for service in context.list("source", "Service") for ingress in value_at(service, "status.loadBalancer.ingress") or ())
    return {*context.plan.nodes, *nodes, *(ingress.get("ip") for ingress in ingresses)}


@check(
    real_case=f"{_CASES}::test_network_that_talos_would_not_get_is_refused",
    reads=("hosts", "source"),
    sources="facts/talos#the-network-of-a-machine, facts/k3s#time-servers, facts/k3s#dhcp-servers, facts/cilium#vlans",
)
@of_each_machine
def network_fits_talos(context: Context, node: Node, address: str, hardware: Hardware) -> Iterator[CheckResult]:
    """Talos can get the network and the time servers that the machine has, the plan's IP addresses fit it, and no DHCP server stops."""
    yield from _time_servers(context, node, hardware)
    yield from _wifi(context.plan, node, address, hardware)
    yield from missing_drivers(context, node, address, hardware)
    yield from _mac(context.plan, node, address, hardware)
    yield from dhcp.stopped_servers(context, node, address, hardware)
    yield from filtered_vlans(context, node)
    if node.config:
        yield skip(f"your own machine configuration has the network of {node.name}")
        return
    yield from links.lost_links(context, node, address, hardware)
    yield from _cards(context.plan, node, address, hardware)
    for problem in address_problems(context.plan, node, network.with_prefix(hardware, address) or address):
        yield block(problem, "correct it in phases/migration.yaml")
    yield from _name_server(context, node, address)


def _wifi(plan: Plan, node: Node, address: str, hardware: Hardware) -> Iterator[CheckResult]:
    """A Wi-Fi card is no loss if a cable leads into the same network."""
    wired = Hardware(links=tuple(link for link in hardware.links if link.kind != WIFI))
    for card in (link for link in hardware.links if link.kind == WIFI):
        if card == hardware.link_with(address):
            fix = f"connect {node.name} by cable, move {address} to that interface, restart K3s, and correct `mac` in phases/migration.yaml"
            yield block(f"{node.name} has its IP address on the Wi-Fi interface {card.name}, and Talos has no Wi-Fi", fix)
        elif lost := [own for own in card.addresses if not network.with_prefix(wired, own.partition("/")[0])]:
            why = f"only the Wi-Fi interface {card.name} connects {node.name} to the network of {', '.join(lost)}, and Talos has no Wi-Fi"
            fix = "connect that network by cable, or disconnect the interface if no app needs it"
            yield judged(plan, [Finding(f"node/{node.name}", "wifi", card.name)], block(why, fix))


def _mac(plan: Plan, node: Node, address: str, hardware: Hardware) -> Iterator[CheckResult]:
    """With the operator's own configuration, the address only recognizes the machine, so that of any card will do."""
    card = network.main_card(hardware, address)
    if card is None or node.vm or node.mac in ("", card.mac) or (node.config and any(link.mac == node.mac for link in hardware.links)):
        return
    if boards.may_change_its_mac(node) and not other_owner_of_mac(plan, node, address, hardware):
        yield warn(f"{node.name} has the MAC address {card.mac} on K3s, and the plan expects {node.mac} under Talos")
    else:
        fix = Fix("set in phases/migration.yaml", f"mac: {card.mac}")
        yield block(f"the network interface of {node.name} with the IP address {address} is {card.mac}, not {node.mac}", fix)


def _cards(plan: Plan, node: Node, address: str, hardware: Hardware) -> Iterator[CheckResult]:
    card = network.main_card(hardware, address)
    if card is None:
        return
    cards = [] if network.is_patched(node, plan) else network.cards(hardware, address, plan)
    if not node.machine.gateway and not any(route.destination == "default" for link in hardware.links for route in link.routes):
        fix = Fix("add to phases/migration.yaml", "machines: {gateway: ADDRESS}")
        yield block(f"{node.name} has no default route, and the plan has no gateway", fix)
    if not node.vm and not card.leased:
        fix = Fix(f"reserve {address} for {node.mac or card.mac} in your DHCP server")
        yield warn(f"K3s has a static IP, but the {'new card' if node.board else 'Talos ISO'} asks DHCP for one", fix, on_machine=node.name)
    yield ok(f"{node.name} keeps {', '.join([network.with_prefix(hardware, address), *(own for other in cards for own in other['addresses'])])}")


def _time_servers(context: Context, node: Node, hardware: Hardware) -> Iterator[CheckResult]:
    servers = ", ".join(hardware.time_servers)
    if sets_time(documents_of(node, context.plan)):
        return
    if node.config:
        yield from [warn(f"{node.config} lacks the time servers of {node.name}: {servers}", "add a TimeSyncConfig to it")] if servers else ()
    elif servers and addresses_of_k3s(context).issuperset(hardware.time_servers):
        yield block(f"{node.name} gets the time only from {servers}, which stops when K3s is decommissioned", NAME_A_TIME_SERVER)
    elif servers:
        yield ok(f"{node.name} keeps the time servers {servers}")


def _stops_k3s(context: Context) -> bool:
    """Whether all of K3s is down while the machine gets Talos. What K3s still serves at its end is known only then."""
    return context.plan.moves_at_once or (context.machine is not None and context.machine.is_last_server and not context.comes_later)


def _name_server(context: Context, node: Node, address: str) -> Iterator[CheckResult]:
    """Talos needs it to download its images."""
    server = node.machine.nameserver
    if server and server in addresses_of_k3s(context):
        yield (block if _stops_k3s(context) or server == address else warn)(
            f"the DNS server {server} is on K3s, and Talos cannot download its images while that server is stopped",
            Fix("set another one in phases/migration.yaml", "machines: {nameserver: ADDRESS}"),
        )


@check(
    real_case="test_talos_configuration.py::test_own_configuration_needs_its_secrets",
    reads=("talos",),
    sources="facts/talos#secrets",
    settled_by=("node",),
)
def talos_secrets_fit(context: Context) -> CheckResult:
    """The secrets that `migrate` has are those of your own machine configurations, and of a Talos cluster that already exists."""
    secrets = talos_of(context).secrets()
    own = {node.config: Path(context.plan.home) / node.config for node in context.plan.nodes.values() if node.config}
    authorities = {
        name: value_at(document, "machine.ca.crt") for name, file in own.items() for document in documents_in(file) if "machine" in document
    }
    planes = [str(own[node.config]) for node in context.plan.nodes.values() if node.config and node.becomes == "controlplane"]
    fix = [
        Fix(to_copy=private_copy_command("YOUR/secrets.yaml", secrets["file"])),
        FileEdit(to_copy="# without that file, make it from the configuration of a control plane:"),
        Fix(to_copy=shell_line(["talosctl", "gen", "secrets", "--from-controlplane-config", next(iter(planes), "controlplane.yaml")])),
    ]
    if not secrets["exists"]:
        if own or context.has_target:
            owner = f"your own machine configuration {next(iter(own))}" if own else "the Talos cluster that already exists"
            return block(f"`migrate` lacks the secrets of {owner}, and could not reach a node after its installation", fix, cluster="talos")
        return ok("the secrets are generated before the first node is installed", cluster="talos")
    if other := [name for name, authority in authorities.items() if authority != talos_of(context).authority()]:
        return block(f"{', '.join(other)} was generated from different secrets than {secrets['file']}", fix, cluster="talos")
    for name, address in control_plane_addresses(context).items() if context.has_target else ():
        if talos_of(context).machine(address).get("foreign"):
            return block(f"{name} of the Talos cluster has different secrets than {secrets['file']}", fix, cluster="talos")
    return ok(f"nothing contradicts {secrets['file']}", cluster="talos")


@check(real_case="../machines/talos/test_time.py::test_machine_without_the_time", reads=("talos",), timeout=120.0, sources="facts/talos#the-time")
def talos_gets_the_time(context: Context) -> CheckResult:
    """The machine in maintenance mode can get the time, or its configuration has other time servers: yours, or those that answered the old system."""
    node = own_node(context)
    plan = context.plan
    time, old = talos_of(context).time(address_of(context, node)), hardware_of(context, node)
    if time["synced"]:
        return ok(f"{node.name} has the time", cluster="talos")
    silent = f"{node.name} gets no time from {', '.join(time['servers'])}"
    if sets_time(documents_of(node, plan)) or (old.is_synchronized and not node.config and {*old.time_servers} - {*time["servers"]}):
        return warn(f"{silent}; its configuration has other settings", cluster="talos")
    waiting = not_yet(f"{silent} (UDP port 123), and Talos would not start Kubernetes", waits_for="the time")
    return waiting.changed(fix=NAME_A_TIME_SERVER).having(retry_after=5.0, cluster="talos")


# ---- the installer image ----

_PLATFORM = re.compile(r"/([a-z]+)-installer\b")  # in the name of an image of factory.talos.dev


def refusal_of_installer(node: Node, plan: Plan, firmware: str) -> CheckResult | None:
    """A Proxmox VM gets a new EFI disk, which has none of the boot entries at which the installer fails."""
    image = installer_of(node, plan)
    if node.vm or firmware != "uefi" or not fails_with_uefi(image):
        return None
    why = f"{node.name} boots with UEFI, and the installer of Talos 1.14.0 to 1.14.4 can fail on such a machine after it has erased the disk"
    fix = f"set {PROPOSED_TALOS} as `target.talos` and as the tag of each installer, in phases/migration.yaml and in your own files for Talos"
    return block(why, fix, value=image, cluster="talos")


@check(scenario="installer-of-another-platform", reads=("talos",), sources="facts/talos#platforms")
def installer_fits_the_machine(context: Context) -> CheckResult:
    """The installer of the plan is for the same platform as the image that the machine was booted from. A board runs its version and schematic."""
    node = own_node(context)
    if node.board:
        return boards.compare_release(node, context.plan, talos_of(context).release(address_of(context, node)))
    firmware = context.migration.passed_entry_check(context.subject, "machine-firmware-fits")  # the plan can name another installer since
    if firmware is not None and (refusal := refusal_of_installer(node, context.plan, str(firmware.value))):
        return refusal.having(owner_can_mend=True)
    return _compare_platforms(context, node)


def _compare_platforms(context: Context, node: Node) -> CheckResult:
    if node.config:
        return skip("your own machine configuration names the installer", cluster="talos")
    name = node.name
    address = address_of(context, node)
    installer = node.machine.installer
    wanted = _PLATFORM.search(installer)
    if wanted is None:
        return skip("the name of the installer contains no platform", value=installer, cluster="talos")
    found = talos_of(context).platform(address)
    values: Marks = {"value": found, "threshold": wanted[1], "cluster": "talos"}
    if found and found != wanted[1]:
        fix = Fix(to_copy=f"machines: {{installer: {installer.replace(f'{wanted[1]}-installer', f'{found}-installer')}}} # in phases/migration.yaml")
        return block(f"{name} was booted from an image for the platform {found}, and the installer of the plan is for {wanted[1]}", fix, **values)
    return ok(f"both are for the platform {wanted[1]}", **values)


@check(scenario="installer-missing", reads=(REGISTRY,), sources="facts/talos#the-installer-image", warns_ahead=False)
def installer_image_exists(context: Context) -> CheckResult:
    """The registry has the node's installer image (for a task: every node's). It only warns if this computer cannot ask as the node does."""
    plan = context.plan
    nodes = [context.node] if context.node is not None else plan.nodes.values()
    askers = {(installer_of(node, plan), _has_own_access(node, plan)): node for node in nodes}  # one node for each distinct request
    results = [_look_for(context, node) for (installer, _), node in sorted(askers.items()) if installer]
    return worst_of(results, skip("no machine configuration names an installer", cluster=REGISTRY))


def _has_own_access(node: Node, plan: Plan) -> bool:
    """Whether the node has a mirror or a login for the registry of its installer. It can then find an image that this computer does not."""
    image = parse(installer_of(node, plan))
    settings = _of_talos(documents_of(node, plan))
    return image is not None and any(_lookup(settings, kind, _host(image.host)) is not None for kind in (_MIRROR, _LOGIN))


def _look_for(context: Context, node: Node) -> CheckResult:
    """Talos writes to the disk only after it has the installer, so K3s can return if the doubt of a warning comes true."""
    installer = installer_of(node, context.plan)
    image = parse(installer)
    fix = "correct `installer` in phases/migration.yaml, or `machine.install.image` in your own files"
    values: Marks = {"value": installer, "cluster": REGISTRY}
    if image is None:
        return block(f"{installer} is not an image name", fix, **values)
    has_own_access = _has_own_access(node, context.plan)
    try:
        exists = registry_of(context).has(image)
    except Unreachable as error:
        what = f"it is not known whether the installer {installer} exists: {error.what}"
        if error.status and not has_own_access:
            return report(context, "installer", [image.host], what, f"try again later, or {fix}", subject=f"node/{node.name}", **values)
        return warn(what, **values)
    if exists:
        return ok(f"{image.host} has the installer", **values)
    missing = f"{image.host} does not have the installer {installer}"
    remedy = Fix("upload its schematic from the plan directory", upload) if (upload := upload_of(context.plan, installer)) else fix
    if has_own_access:
        return warn(f"{missing}, unless the machine finds it with its own mirror or credentials", remedy, **values)
    return block(missing, remedy, **values)


# ---- registries ----
# K3s' registries.yaml and the operator's files for Talos contain passwords, so a result names only hosts.

_MIRROR = "RegistryMirrorConfig"
_LOGIN = "RegistryAuthConfig"
_KINDS = {"auth": _LOGIN, "tls": "RegistryTLSConfig"}
_OF_TALOS = ("ghcr.io", "registry.k8s.io")  # have the kubelet, etcd and the control plane
_LOOPBACK = ("localhost", "127.0.0.1")
#: By the kind of Talos' document and the host of the registry: the hosts of its mirrors, or the secrets of its login.
_Settings = dict[tuple[str, str], list[str]]


@check(real_case="test_host_settings.py::test_registries", reads=("hosts", "source"), sources="facts/k3s#registries")
@of_each_machine
def talos_gets_the_registries(context: Context, node: Node, address: str, _hardware: Hardware) -> Iterator[CheckResult]:
    """Your patches give Talos each mirror, login and certificate of K3s' registries.yaml that an image in use needs. No registry stops."""
    file, machine = service_of(context, node.name).registries_file, f"{node.name}@{address}"
    found = read_mappings(lambda line: hosts_of(context).output(machine, line), node.name, file)
    installer = parse(installer_of(node, context.plan))
    old = _settings(found.get(file))
    new_vms = [vm for vm in context.plan.nodes.values() if vm.new is not None and not context.migration.reached(f"node/{vm.name}", "installed")]
    of_talos = {*_OF_TALOS, *([_host(installer.host)] if installer else ())}
    for host in sorted(of_talos.union(_hosts_in_use(context) if old else ())):
        for receiver in (node, *new_vms) if old else ():
            yield from _lost_settings(context, receiver, host, old, file)
        yield from _stopped_registry(context, node, address, host, is_for_talos=host in of_talos)
        yield from _lost_rewrite(context, node, host, found.get(file))
    yield ok(f"no setting in {file} was found that Talos lacks")


def _lost_settings(context: Context, node: Node, host: str, old: _Settings, file: str) -> Iterator[CheckResult]:
    """`old`: the settings in the `file` of a K3s node whose Pods this node can get."""
    new = _of_talos(documents_of(node, context.plan))
    asked = [host, *(_lookup(new, _MIRROR, host) or _lookup(old, _MIRROR, host) or ())]
    for kind, name in [(_MIRROR, host), *((kind, name) for name in asked for kind in _KINDS.values())]:
        on_k3s = _lookup(old, kind, name)
        on_talos = _lookup(new, kind, name)
        if on_k3s is not None and on_talos is None:
            fix = f"add it to a file in `patches` of the plan (docs/guides/convert-a-node.md), or remove from {file} what no image needs"
            yield block(f"{node.name} needs a {kind} named {name}", fix)
        elif kind == _LOGIN and on_k3s and {*on_k3s}.isdisjoint(on_talos or ()):
            what = f"{node.name} gets another login for {name} than K3s has"
            yield report(context, "registry", [name], what, f"copy the login from {file} into your patch", subject=f"node/{node.name}")


def _stopped_registry(context: Context, node: Node, address: str, host: str, *, is_for_talos: bool) -> Iterator[CheckResult]:
    """A mirror on K3s does no harm if Talos can ask another host instead."""
    sources = {*_sources(documents_of(node, context.plan), host)}
    on_node = {node.name, address, *context.remembered(f"hosts that wait for {node.name}", partial(hosts_that_wait, context, node))}
    on_k3s = addresses_of_k3s(context)
    if not sources or not sources <= {*_LOOPBACK, *on_node, *on_k3s}:
        return
    stopped = on_node | on_k3s if _stops_k3s(context) else on_node
    what = f"Talos gets the images of {host} only from {', '.join(sorted(sources))}"
    fix = f"add a RegistryMirrorConfig named {host} with an endpoint outside K3s to a file in `patches` of the plan"
    if is_for_talos and sources <= {*_LOOPBACK, *stopped}:
        yield block(f"{what}, which is down while {node.name} needs them for its installation", fix)
    elif sources <= stopped and not context.plan.moves_at_once:  # otherwise `images-outlive-k3s` judges each image
        yield report(context, "registry", [host], f"{what}, which stops with {node.name}", fix, subject=f"node/{node.name}")
    else:
        yield warn(f"the registry {host} is on K3s, and Talos cannot pull from it while it is stopped")


def _lost_rewrite(context: Context, node: Node, host: str, registries: Any) -> Iterator[CheckResult]:
    """`registries`: the content of registries.yaml. Talos can only put a path before the name of an image."""
    old = _for_host(dict(_entries(registries, "mirrors")), host)
    new = _for_host(_mirrors(documents_of(node, context.plan)), host)
    has_path = new.get("overridePath") or any(value_at(endpoint, "overridePath") for endpoint in new.get("endpoints") or ())
    if old.get("rewrite") and new and not has_path:
        what = f"the mirror of {host} has a `rewrite`, so Talos would ask it for other image names than K3s"
        fix = "in your patch, give its endpoint a URL such as https://HOST/v2/PREFIX and `overridePath: true`"
        yield report(context, "registry", [host], what, fix, subject=f"node/{node.name}")


def installer_hosts(node: Node, plan: Plan) -> list[str]:
    """The hosts that Talos asks for its installer."""
    image = parse(installer_of(node, plan))
    return _sources(documents_of(node, plan), image.host) if image is not None else []


def _sources(documents: Sequence[Mapping[str, Any]], registry: str) -> list[str]:
    """The hosts that Talos asks for an image, without their ports: the mirrors, and then the registry itself unless that is turned off."""
    hosts = _lookup(_of_talos(documents), _MIRROR, _host(registry)) or []
    if not _for_host(_mirrors(documents), _host(registry)).get("skipFallback"):
        hosts = [*hosts, registry]
    return [re.sub(r":\d+$", "", host).strip("[]") for host in hosts]


def _mirrors(documents: Sequence[Mapping[str, Any]]) -> dict[str, Mapping[str, Any]]:
    entries: dict[str, Mapping[str, Any]] = {}
    for document in documents:
        entries.update(_entries(document, "machine.registries.mirrors"))
        if document.get("kind") == _MIRROR:
            entries[_host(document.get("name"))] = document
    return entries


def _for_host(mirrors: Mapping[str, Mapping[str, Any]], host: str) -> Mapping[str, Any]:
    return mirrors.get(host, mirrors.get("*", {}))


def _hosts_in_use(context: Context) -> set[str]:
    specs = [pod_spec(kind, workload) for kind in TEMPLATES for workload in context.list("source", kind)]
    specs += [pod["spec"] for pod in context.list("source", "Pod")]
    names = {container.get("image", "") for spec in specs for container in containers_of(spec)}
    return {_host(image.host) for image in map(parse, names) if image}


def _host(url: object) -> str:
    """With its port, without a login, and with one name for Docker Hub."""
    return re.sub(r"^(.*@|\w+://)?((registry-1|index)\.(?=docker\.io))?|/.*", "", str(url))


def _lookup(settings: _Settings, kind: str, host: str) -> list[str] | None:
    return settings.get((kind, host), settings.get((kind, "*")))


def _entries(registries: Any, *keys: str) -> Iterator[tuple[str, Mapping[str, Any]]]:
    for section in (value_at(registries, key) for key in keys):
        if isinstance(section, dict):
            yield from ((_host(name), entry) for name, entry in section.items() if isinstance(entry, dict))


def _settings(registries: Any) -> _Settings:
    """Of registries.yaml, or of Talos' `machine.registries`, which spells two keys differently."""
    mirrors = {name: entry.get("endpoint") or entry.get("endpoints") for name, entry in _entries(registries, "mirrors")}
    found: _Settings = {(_MIRROR, name): [*map(_host, urls)] for name, urls in mirrors.items() if urls}
    for name, entry in _entries(registries, "configs", "config"):
        found |= {(kind, name): _secrets(entry[key]) for key, kind in _KINDS.items() if entry.get(key)}
    return found


def _secrets(login: Any) -> list[str]:
    """Both systems take a name with a password, the two together in base64, or a token."""
    pair = f"{value_at(login, 'username')}:{value_at(login, 'password')}"
    encoded = [b64encode(pair.encode()).decode()] if value_at(login, "password") else []
    return [*encoded, *(str(secret) for key in ("auth", "identity_token", "identityToken") if (secret := value_at(login, key)))]


def _of_talos(documents: Sequence[Mapping[str, Any]]) -> _Settings:
    found: _Settings = {}
    for document in documents:
        mirrors = [_host(value_at(endpoint, "url")) for endpoint in document.get("endpoints") or ()]
        content = _secrets(document) if document.get("kind") == _LOGIN else mirrors
        found |= {(str(document.get("kind")), _host(document.get("name"))): content, **_settings(value_at(document, "machine.registries"))}
    return found
