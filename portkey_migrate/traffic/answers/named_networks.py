"""Finds the settings of an app that name a network of K3s and not that of Talos, such as trusted proxies and allow lists."""

import re
from collections.abc import Iterator, Sequence
from http import HTTPStatus
from importlib.resources import files
from ipaddress import IPv4Network
from typing import NamedTuple, cast

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context, is_ready
from portkey_migrate.core.cluster.named_addresses import networks_in
from portkey_migrate.core.cluster.programs import running_programs
from portkey_migrate.core.findings import report
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import App, value_at
from portkey_migrate.core.model.results import CheckResult, block, ok, skip, worst_of
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed, visible
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.network.cluster_networks import networks_of_nodes, pod_network, pods_of, services_of
from portkey_migrate.inspection.workloads.in_containers import run_in
from portkey_migrate.traffic.network_needs import networks_in_objects

_NO_SETTINGS = re.compile(r"(/host)?/(dev|proc|sys|var/run/secrets)(/|$)")
_OF_HOME_ASSISTANT = "/.storage/http"


class Network(NamedTuple):
    """The Pod or the Service network, as the parts of it that each cluster uses."""

    use: str
    of_k3s: Sequence[IPv4Network]
    of_talos: Sequence[IPv4Network]

    @property
    def may_be_missed(self) -> bool:
        """Whether a list that has all that K3s uses can lack a part of Talos."""
        return bool(self.of_k3s) and not self._covers_talos(self.of_k3s)

    def missed_by(self, named: Sequence[IPv4Network]) -> list[IPv4Network]:
        """Those in a list that reach into this network of K3s, unless the list also has all of that of Talos."""
        if not self.may_be_missed or self._covers_talos(named):
            return []
        return sorted({network for network in named if any(map(network.overlaps, self.of_k3s))})

    def _covers_talos(self, named: Sequence[IPv4Network]) -> bool:
        return all(any(map(part.subnet_of, named)) for part in self.of_talos)


class Setting(NamedTuple):
    """A variable or a file in a container, with the addresses in it."""

    place: str
    container: str
    is_about_proxies: bool
    named: Sequence[IPv4Network]

    @property
    def ranges(self) -> list[IPv4Network]:
        """A program also writes single addresses into its files, such as those of its latest clients."""
        return [network for network in self.named if network.num_addresses > 1]

    def __str__(self) -> str:
        return f"{visible(self.place)} of {self.container}"


def explain_refusal(before: int, now: int, context: Context, side: str = "target") -> str:
    """The likely cause and its remedy, if the status of an answer has turned to 400 or 403 and the Pod networks differ. Otherwise it is empty."""
    if not (HTTPStatus.OK <= before < HTTPStatus.BAD_REQUEST and now in (HTTPStatus.BAD_REQUEST, HTTPStatus.FORBIDDEN)):
        return ""
    of_k3s, of_talos = (pod_network(networks_of_nodes(context.list(cluster, "Node"))) for cluster in ("source", side))
    if not (of_k3s and of_talos) or of_k3s == of_talos:
        return ""
    return f"The app may trust only proxies in {of_k3s}, the Pod CIDR of K3s: add {of_talos} to its list of trusted proxies"


@check(
    real_case="test_other_networks.py::test_settings_that_name_the_networks_of_k3s",
    needs_target=False,
    sources="facts/kubernetes#connections-between-clusters",
    probes=True,
)
def app_trusts_the_new_proxies(context: Context) -> CheckResult:
    """No setting of the app, such as its trusted proxies, names the Pod or Service CIDR of K3s without that of Talos."""
    pods = Network("Pod", pods_of(context, "source"), pods_of(context, "target"))
    if not pods.of_talos:
        return skip("the Pod CIDR of Talos is not known", cluster="both")
    services = Network("Service", *([found] if (found := services_of(context, side)) else [] for side in ("source", "target")))
    inventory = inventory_of(context)
    fails_in_downtime = bool(inventory.hosts and context.rollback_seconds)
    has_files = fails_in_downtime or bool(inventory.volumes or inventory.shares)
    settings, unread = _search_containers(context) if has_files and (pods.may_be_missed or services.may_be_missed) else ([], [])
    proxies = [setting for setting in settings if setting.is_about_proxies and fails_in_downtime and pods.missed_by(setting.ranges)]
    results = [_refused_proxies(context, proxies, pods)] if proxies else [*_losses(context, settings, pods, services)]
    passed = f"found no setting that lacks the CIDRs of Talos{f'; {listed(unread)} could not be searched' if unread else ''}"
    return worst_of(results, ok(passed, cluster="both"))


def _search_containers(context: Context) -> tuple[list[Setting], list[str]]:
    """The settings with an address, and the containers that could not be searched."""
    script = files(__package__).joinpath("find_networks.sh").read_text()
    settings: list[Setting] = []
    unread = []
    for member in inventory_of(context).members:
        pod = next(filter(is_ready, context.pods(member.ref("source"))), {})
        for container in (program.spec for program in running_programs(pod.get("spec", {}))):
            folders = [mount["mountPath"] for mount in container.get("volumeMounts") or () if not _NO_SETTINGS.match(mount["mountPath"])]
            name = f"{member.label}/{container['name']}"
            result = run_in(context, pod, container["name"], "sh", "-c", script, "sh", *folders)
            settings += settings_in(result.stdout, name)
            unread += [name] if result.code else []
    return settings, unread


def settings_in(output: str, container: str) -> Iterator[Setting]:
    """Reads the output of find_networks.sh."""
    lines = (line.split("\t", 2) for line in output.splitlines() if line.count("\t") > 1)
    for (kind, place), texts in grouped(((kind, place), text) for kind, text, place in lines).items():
        yield Setting(place, container, kind == "proxies", networks_in("\n".join(texts)))


def _refused_proxies(context: Context, settings: Sequence[Setting], pods: Network) -> CheckResult:
    named = [str(network) for setting in settings for network in pods.missed_by(setting.ranges)]
    what = f"the trusted proxies in {listed([*map(str, settings)])} include K3s Pods ({listed([*dict.fromkeys(named)])}), but not all Talos Pods"
    remedies = dict.fromkeys(remedy_for(setting.place, pods.of_talos) for setting in settings)
    if context.can_ask_talos:
        return block(what, remedies, cluster="both")
    # Some apps serve a proxy that they do not trust, so the evening need not fail.
    return report(context, "trusted-proxies", [setting.container for setting in settings], what, remedies, cluster="both")


def remedy_for(place: str, of_talos: Sequence[IPv4Network]) -> str:
    """How the owner completes the list at a place that find_networks.sh has printed."""
    if place.endswith(_OF_HOME_ASSISTANT):
        return f"in Home Assistant, add {pod_network(of_talos)} under Settings > System > Network, and confirm the change. YAML has no effect"
    return f"add {pod_network(of_talos)} to that list, on K3s"


def _losses(context: Context, settings: Sequence[Setting], pods: Network, services: Network) -> Iterator[CheckResult]:
    """The objects are read now, because a setting can have changed on both clusters since the preparation."""
    app = cast("App", context.app)
    assignment = read_assignment(context, app)
    in_objects = Setting("the objects", app.name, is_about_proxies=False, named=networks_in_objects(assignment.apps[app.name], assignment))
    for setting in (in_objects, *settings):
        for network in (pods, services):
            if named := [*map(str, network.missed_by(setting.ranges))]:
                of_talos = pod_network(network.of_talos)
                what = f"{listed(named)} in {setting} is in the {network.use} CIDR of K3s, and that of Talos is {of_talos}"
                yield report(context, "networks", named, what, f"add {of_talos} to that setting, on K3s", cluster="both")
    if named := [str(single.network_address) for single in in_objects.named if single.num_addresses == 1 and any(map(single.subnet_of, pods.of_k3s))]:
        what = f"{listed(named)} in {in_objects} is the IP address of a Pod on K3s. On Talos, any other Pod can have it"
        yield report(context, "networks", named, what, "use a Service with a selector, or the whole Pod CIDR, instead", cluster="both")
    cluster_ips = {value_at(service, "spec.clusterIP") for service in assignment.index.list("source", "Service")} if services.may_be_missed else ()
    for setting in settings:
        if named := [text for single in setting.named if single.num_addresses == 1 and (text := str(single.network_address)) in cluster_ips]:
            what = f"{listed(named)} in {setting} is a cluster IP that only K3s has"
            yield report(context, "networks", named, what, "use the name of the Service instead of its IP address", cluster="both")
