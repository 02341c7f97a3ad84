"""The phases of a plan, in the order of the shipped one: preparation, Talos, its platform, apps without data, apps with data, the end of K3s."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from portkey_migrate.apps.nodes.placement import quantity
from portkey_migrate.commands.inspection import gitops, installs
from portkey_migrate.commands.inspection.apps import FoundApp
from portkey_migrate.commands.inspection.home import CONTROL_PLANES, Home, gives_addresses
from portkey_migrate.commands.inspection.installs import Item
from portkey_migrate.commands.inspection.products import ingress_services
from portkey_migrate.core.model import EXPORTED
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.traffic.addresses.pools import LOAD_BALANCERS, can_move

#: The task that waits for the operator's Talos cluster.
TALOS_RUNS = "talos-runs"
_APPS_IN_A_ROW = 4
_KUBECTL = ("kubectl", "--context", "{target}")
_CILIUM = "1.18.10"  # facts/platform-components#cilium-on-talos

Row = Item | list[Item]


class Phase(NamedTuple):
    name: str
    goal: str
    rows: Sequence[Row]
    comment: str = ""


def phases(home: Home) -> list[Phase]:
    """The phases that this home needs."""
    singles = [app for app in home.apps if home.proposals[app.name].method == "singleton"]
    without = [app for app in home.apps if home.proposals[app.name].method == "stateless"]
    data = _by_size(home, [app for app in home.apps if home.proposals[app.name].method not in ("singleton", "stateless")])
    machines = [machine.name for machine in home.machines] if home.converts_machines else []
    if home.all_at_once:
        return _all_at_once(home, machines, [*without, *data, *singles])
    room = f" If they do not all fit on {machines[0]}, convert another machine in between." if machines else ""
    # With two control planes, etcd of Talos stops when either is lost. So the second and the third one join shortly after each other.
    middle, last = (machines[1:-1], machines[-1:]) if len(machines) > CONTROL_PLANES else ([], machines[1:])
    found = [
        Phase("ready", "The users know about the move", list(_preparation(home))),
        Phase("bootstrap-talos", f"Talos runs on {machines[0]}, still without apps", list(_bootstrap(home, machines[0]))) if machines else None,
        Phase("platform", "Talos has what the apps need", [*installs.tasks(home), *gitops.tasks_before_apps(home)]),
        Phase("apps-without-data", "The apps without data run on Talos", _rows(without), "They move without downtime."),
        Phase("apps-with-data", "All data is on Talos", [*_one_by_one(data), *_rows(singles)], f"Each app is down for some minutes.{room}"),
        Phase("machines", f"K3s runs on {machines[-1]} only", _joined(middle), "K3s has fewer servers. Keep this phase short.") if middle else None,
        Phase("end-of-k3s", "Nobody uses K3s any more", list(_end(home, last)), "Until the names lead to Talos, all requests go through K3s."),
    ]  # fmt: skip
    return [phase for phase in found if phase is not None and phase.rows]


def _all_at_once(home: Home, machines: Sequence[str], apps: Sequence[FoundApp]) -> list[Phase]:
    """Everything stops, all machines are converted, and everything starts again. An app waits for its files, and GitOps for the apps."""

    def each(state: str) -> list[Row]:
        return [[Item({"app": app.name, **({"to": state} if state else {})}) for app in apps]] if apps else []

    rows: list[Row] = [
        Item({"task": "k3s-etcd-snapshot"}, "a copy of K3s' database, on your machine"),
        *each("prepared"),
        Item({"task": "begin-downtime"}, "says how long it will be, and asks"),
        *each(EXPORTED),
        Item({"task": "export-k3s"}, "its objects, with the values of Secrets"),
        Item({"node": machines[0], "to": "installed"}),  # the others would wait for etcd for only 30 minutes (facts/talos#joining)
        *_network(home, machines[0]),
        *_joined(machines),
        *installs.tasks(home),
        *gitops.tasks_before_apps(home),
        *([Item({"task": "names-lead-to-talos"})] if any(app.hosts for app in apps) else []),
        *each("protected"),
        *each(""),
        *gitops.tasks_after_apps(home),
    ]
    return [
        Phase("ready", "The users know about the evening", list(_preparation(home))),
        Phase(
            "all-at-once", "Everything runs on Talos", rows if any(machine.etcd for machine in home.machines) else rows[1:],
            "The files of the apps are exported before, while they run. From begin-downtime on, all apps are down until they start on Talos.",
        ),
    ]  # fmt: skip


def _preparation(home: Home) -> Iterator[Row]:
    yield Item({"task": "users-are-informed", "ask": "Do the users of these apps know about the move and the planned downtimes?"})
    if home.target is None and not home.converts_machines:
        question = "K3s has only one machine. Does Talos run on another one, and is its context in your kubeconfig?"
        yield Item(
            {"task": TALOS_RUNS, "ask": question},
            "then delete phases/ and talos/, and run `migrate init --target-context NAME`, which sees what Talos has",
        )
    yield from installs.questions(home)
    if home.converts_machines or installs.wanted(home):
        yield Item({"task": "download-charts"}, "and renders them, so that no installation depends on a chart repository")
    if any(machine.vm for machine in home.machines):
        yield Item({"task": "vm-snapshots"}, "one snapshot of each VM")


def _bootstrap(home: Home, first: str) -> Iterator[Row]:
    if any(machine.etcd for machine in home.machines):
        yield Item({"task": "k3s-etcd-snapshot"}, "a copy of K3s' database, on your machine")
        yield Item({"task": "pause-k3s-reboots"}, "K3s could stop if an update restarted another server meanwhile")
    yield Item({"node": first, "to": "installed"}, "the other machines of K3s need room for its Pods")
    yield from _network(home, first)
    yield Item({"node": first, "to": "joined"})
    yield Item({"task": "talos-etcd-snapshot"})


def _network(home: Home, first: str) -> Iterator[Row]:
    """Creates the cluster on the first machine, and gives it a network."""
    yield Item({"task": "bootstrap-etcd"}, f"once, on {first}")
    cilium = [
        "helm", "upgrade", "--install", "cilium", "cilium", "--repo", "https://helm.cilium.io", "--version", _CILIUM, "--namespace", "kube-system",
        "--values", "{plan}/talos/cilium.yaml", "--kube-context", "{target}", "--wait",
    ]  # fmt: skip
    pool = [*_KUBECTL, "apply", "--server-side", "--filename", "{plan}/talos/load-balancer.yaml"]
    yield Item({"task": "addresses-are-free", "ask": installs.ADDRESSES.format(file="talos/load-balancer.yaml")})
    done = [*_KUBECTL, "get", "ciliumloadbalancerippool/talos", "ciliuml2announcementpolicy/all"]
    yield Item({"task": "install-cilium", "run": [cilium, pool], "done": done, "timeout": "15m"}, "nodes become ready only with a network")


def _joined(machines: Sequence[str]) -> list[Row]:
    return [Item({"node": name, "to": "joined"}) for name in machines]


def _end(home: Home, machines: Sequence[str]) -> Iterator[Row]:
    """`machines`: those that are converted in this phase."""
    yield from gitops.tasks_after_apps(home)
    has_pool = home.target is None or home.target.all(*(product.pool_kind for product in LOAD_BALANCERS)) or not gives_addresses(home.target)
    services = [ObjectKey.parse(f"Service/{name}") for name in ingress_services(home.source, home.products[0].ingress)]
    if any(app.hosts for app in home.apps):  # after either task, `migrate finish` and the conversion of the last server check the names
        if has_pool and len(services) == 1 and can_move(services[0], services, home.assignment):
            yield Item({"task": "move-ingress-address"}, "so your DNS records and port forwarding stay as they are")
        else:
            yield Item({"task": "names-lead-to-talos"}, "says which DNS records to change, and checks them")
    moving = {address for app in home.apps if has_pool and not app.installed for address in app.moving_addresses}
    ending = {app.name: [address for address in app.addresses if address not in moving] for app in home.apps}
    if moved := [f"{name} ({', '.join(addresses)})" for name, addresses in ending.items() if addresses]:
        question = f"These apps have an address of their own, which ends with K3s: {', '.join(moved)}. Do their clients use the one on Talos?"
        yield Item({"task": "clients-use-new-addresses", "ask": question})
    if machines:
        question = (
            f"K3s ends when {machines[-1]} is converted. To roll back an app after that, K3s has to be started first. Does each app work on Talos?"
        )
        yield Item({"task": "k3s-may-end", "ask": question})
        yield from _joined(machines)
        return
    # No conversion of the last server runs this check here, because the operator switches K3s off.
    yield Item({"task": "nothing-is-forgotten", "done": "everything-is-assigned"}, "blocks while a workload, claim or route would end with K3s")
    names = ", ".join(machine.name for machine in home.machines)
    yield Item({"task": "k3s-may-end", "ask": f"Has each app worked on Talos for a week? Then run `migrate finish`, and switch off K3s ({names})."})


# ---- apps ----


def _by_size(home: Home, apps: Sequence[FoundApp]) -> list[FoundApp]:
    """Small apps first, and databases last."""
    sizes = {app.name: sum(quantity(claim.size) for claim in app.claims) for app in apps}
    return sorted(apps, key=lambda app: (bool(home.proposals[app.name].databases), bool(app.nodes), sizes[app.name], app.name))


def _one_by_one(apps: Sequence[FoundApp]) -> list[Row]:
    return [Item({"app": app.name}) for app in apps]


def _rows(apps: Sequence[FoundApp]) -> list[Row]:
    items = [Item({"app": app.name}) for app in apps]
    return [items[n : n + _APPS_IN_A_ROW] for n in range(0, len(items), _APPS_IN_A_ROW)]
