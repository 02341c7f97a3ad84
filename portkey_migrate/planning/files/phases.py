"""The phases of a plan: preparation, Talos, its platform, waves of machines and apps, the end of K3s."""

import re
from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby
from typing import NamedTuple

from portkey_migrate.core.model import EXPORTED, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.known_products import PRODUCTS
from portkey_migrate.core.model.tasks import TALOS_RUNS
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.planning.files import relocations, retirement
from portkey_migrate.planning.files.commits import needed_commits
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.order.search import Wave
from portkey_migrate.planning.platform import gitops, installs, talos_pools
from portkey_migrate.planning.platform.addresses import kept, serves_at_nodes
from portkey_migrate.planning.platform.charts import KUBECTL
from portkey_migrate.planning.platform.cilium import has_parts_that_start_later
from portkey_migrate.planning.platform.ingress_addresses import ingress_addresses, talos_has_a_pool
from portkey_migrate.planning.platform.installs import Item
from portkey_migrate.planning.platform.platform_services import ending_with_k3s
from portkey_migrate.traffic.home_dns import dns_servers
from portkey_migrate.traffic.tunnels import way_to_the_ingress

_APPS_IN_A_ROW = 4
_SIDE_BY_SIDE = "The apps move one after the other, and soak in parallel. The last row commits them."

Row = Item | list[Item]


class Phase(NamedTuple):
    name: str
    goal: str
    rows: Sequence[Row]
    comment: str = ""


def phases(home: Home) -> list[Phase]:
    """The phases that this home needs."""
    comment = "Each task is a short downtime of one app. To skip them all, set `return-volumes` to false in migration.yaml."
    last = Phase("volumes", "Each volume is back on its original node", relocations.tasks_on_talos(home), comment)
    return [*_until_k3s_ends(home), *([last] if last.rows else [])]


def _until_k3s_ends(home: Home) -> list[Phase]:
    *waves, end = home.order.waves
    without_workloads = [app.name for app in home.apps if not app.workloads]
    if home.all_at_once:
        return _all_at_once(home, home.order.machines, without_workloads + [app for wave in waves for app in wave.apps])
    first = waves[0].machines
    freed = f", and {first[0]} has no data" if home.order.relocations else ""
    routes = [Item({"app": name}) for name in without_workloads]
    found = [
        Phase("ready", f"The users know about the move{freed}", list(_preparation(home))),
        Phase("bootstrap-talos", f"Talos runs on {listed(first)}, still without apps", list(_bootstrap(home, *first)) if first else []),
        Phase("platform", "Talos has what the apps need", [*_platform(home), *gitops.tasks_before_apps(home)]),
        Phase("routes", "Both clusters serve the routes and Services without a workload", [routes] if routes else []),
    ]
    for n, wave in enumerate(waves):
        found += [_phase_of_machines(wave.machines if n else ()), phase_of_apps(home, wave.apps, is_first=not n)]
    return [phase for phase in (*found, _last_phase(list(_end(home, end.machines)))) if phase.rows]


def phases_of_waves(home: Home, waves: Sequence[Wave]) -> list[Phase]:
    """Only the machines and the apps of an order, for a Talos that has its platform."""
    found = []
    for wave in waves[:-1]:
        found += [_phase_of_machines(wave.machines), phase_of_apps(home, wave.apps)]
    return [phase for phase in (*found, _last_phase(_joined(waves[-1].machines))) if phase.rows]


def phase_of_apps(home: Home, apps: Sequence[str], *, is_first: bool = False) -> Phase:
    name = "first-app" if is_first and len(apps) == 1 else "apps"
    return Phase(name, f"Talos runs {listed(apps)}", list(_wave(home, apps)), _SIDE_BY_SIDE if len(apps) > 1 else "")


def _phase_of_machines(machines: Sequence[str]) -> Phase:
    return Phase("machines", f"Talos also runs on {listed(machines)}", _joined(machines), "The next apps need these nodes.")


def _last_phase(rows: Sequence[Row]) -> Phase:
    return Phase("end-of-k3s", "Nobody uses K3s any more", rows, "Until the DNS names point to Talos, all requests go through K3s.")


def _all_at_once(home: Home, machines: Sequence[str], apps: Sequence[str]) -> list[Phase]:
    """Everything stops, all machines are converted, and everything starts again. An app waits for its files, and GitOps for the apps."""
    for_dns = _apps_for_dns(home)
    for_logins = [app for app in _apps_for_logins(home) if app not in for_dns]
    others = [app for app in apps if app not in for_dns]
    names = [Item({"task": "names-lead-to-talos"})] if any(app.hosts for app in home.apps) else []
    keeps_records = bool(home.addresses("source")) and kept(home).issuperset(home.addresses("source"))

    def each(state: str, chosen: Sequence[str] = apps) -> list[Row]:
        return [[Item({"app": app, **({"to": state} if state else {})}) for app in chosen]] if chosen else []

    rows: list[Row] = [
        Item({"task": "k3s-etcd-snapshot"}, "saves a copy of the K3s database on your computer"),
        *each("prepared"),
        Item({"task": "begin-downtime"}, "shows the expected downtime, and asks for confirmation"),
        *each(EXPORTED, others),
        *(Item({"app": app, "to": EXPORTED}, "DNS stops last") for app in reversed(for_dns)),
        Item({"task": "export-k3s"}, "exports the K3s objects, including the values of Secrets"),
        Item({"node": machines[0], "to": "installed"}),  # the others would wait for etcd for only 30 minutes (facts/talos#joining)
        *_network(home, machines[0]),
        *_joined(machines),
        *_platform(home),
        *gitops.tasks_before_apps(home),
        *(Item({"app": app, "to": "protected"}, "DNS starts first") for app in for_dns),
        *installs.tasks_after_dns(home),
        *([] if keeps_records else names),
        *(Item({"app": app, "to": "protected"}, "the routes of other apps need it") for app in for_logins),
        *each("protected", [app for app in others if app not in for_logins]),
        *(names if keeps_records else []),  # nobody has to wait for its question
        *each(""),
        *installs.tasks_after_apps(home),
        *gitops.tasks_after_apps(home),
        Item({"task": "nothing-is-forgotten", "done": "everything-is-assigned"}, "compares Talos with the export of K3s"),
    ]
    return [
        Phase("ready", "The users know about the downtime", list(_preparation(home))),
        Phase(
            "all-at-once", "Everything runs on Talos", rows if any(machine.etcd for machine in home.machines) else rows[1:],
            "The apps' files are exported in advance, while they run. From begin-downtime on, all apps are down until they start on Talos.",
        ),
    ]  # fmt: skip


def _platform(home: Home) -> list[Item]:
    items = list(installs.tasks(home))
    if talos_pools.has_several_networks(home) and not home.all_at_once:
        items.append(Item({"task": "services-are-in-their-networks", "done": "services-keep-their-networks"}, "before they get any route"))
    return items


def _preparation(home: Home) -> Iterator[Row]:
    yield Item({"task": "users-are-informed", "ask": "Do the users of these apps know about the move and the planned downtimes?"})
    if home.target is None and not home.converts_machines:
        question = "K3s has only one node. Does Talos run on another machine, and is its context in your kubeconfig?"
        yield Item({"task": TALOS_RUNS, "ask": question}, "then run `migrate init --replan --target-context NAME`, which sees what Talos has")
    if home.converts_machines:  # the checks of the apps would refuse them only after K3s has lost a machine
        checks = {commit.task: commit.check for commit in needed_commits(home) if commit.task}
        yield from (Item({"task": task, "done": check}, "prints the lines to commit") for task, check in checks.items())
    yield from installs.preparation(home)
    yield from relocations.tasks_on_k3s(home)
    if any(machine.vm for machine in home.machines):
        yield Item({"task": "vm-snapshots"}, "one snapshot of each VM")


def _bootstrap(home: Home, first: str, *others: str) -> Iterator[Row]:
    if any(machine.etcd for machine in home.machines):
        yield Item({"task": "k3s-etcd-snapshot"}, "saves a copy of the K3s database on your computer")
    yield Item({"task": "pause-k3s-reboots"}, "K3s could stop if an update rebooted another node in the meantime")
    yield Item({"node": first, "to": "installed"})
    yield from _network(home, first)
    yield from _joined([first, *others])
    yield Item({"task": "talos-etcd-snapshot"})


def _network(home: Home, first: str) -> Iterator[Row]:
    """Creates the cluster on the first machine, and gives it a network."""
    yield Item({"task": "bootstrap-etcd"}, f"once, on {first}")
    yield from installs.tasks_before_cilium(home)
    cilium = [
        "helm", "upgrade", "--install", "cilium", "cilium", "--repo", PRODUCTS["cilium"].repository,
        "--version", PRODUCTS["cilium"].versions.proposed,
        "--namespace", "kube-system", "--values", "{plan}/talos/cilium.yaml", "--kube-context", "{target}",
    ]  # fmt: skip
    agent = [*KUBECTL, "--namespace=kube-system", "rollout", "status", "daemonset/cilium", "--timeout=10m"]
    install = [cilium, agent] if has_parts_that_start_later(home) else [[*cilium, "--wait"]]
    why = "nodes become ready only after a CNI is installed"
    if serves_at_nodes(home):
        done = [*KUBECTL, "--namespace=kube-system", "get", "daemonset/cilium"]
        yield Item({"task": "install-cilium", "run": install if len(install) > 1 else install[0], "done": done, "timeout": "15m"}, why)
        return
    pool = [*KUBECTL, "apply", "--server-side", "--filename", "{plan}/talos/load-balancer.yaml"]
    yield Item({"task": "addresses-are-free", "ask": installs.ADDRESSES.format(file="talos/load-balancer.yaml")})
    done = [*KUBECTL, "get", "ciliumloadbalancerippool/talos", "ciliuml2announcementpolicy/all"]
    yield Item({"task": "install-cilium", "run": [*install, pool], "done": done, "timeout": "15m"}, why)


def _joined(machines: Sequence[str]) -> list[Row]:
    return [Item({"node": name, "to": "joined"}) for name in machines]


def _end(home: Home, machines: Sequence[str]) -> Iterator[Row]:
    """`machines`: those that are converted in this phase."""
    yield from installs.tasks_after_apps(home)
    yield from gitops.tasks_after_apps(home)
    has_names = any(app.hosts for app in home.apps)
    of_ingress, staying = ingress_addresses(home)
    # After either task, `migrate finish` and the conversion of the last server check the names.
    if of_ingress:
        yield Item({"task": "move-ingress-address"}, "so your DNS records and port forwarding stay as they are")
    if has_names and (staying or not of_ingress):
        yield Item({"task": "names-lead-to-talos"}, "says which DNS records to change, and checks them")
    moving = {address for app in home.apps if talos_has_a_pool(home) and not app.installed for address in app.moving_addresses}
    ending = {app.name: [address for address in app.addresses if address not in moving] for app in home.apps}
    ending |= {name: [place for place in places if place not in of_ingress] for name, places in ending_with_k3s(home).items()}
    if moved := [f"{name} ({', '.join(addresses)})" for name, addresses in ending.items() if addresses]:
        question = f"These addresses stop working when K3s is decommissioned: {', '.join(moved)}. Do their clients use the new ones on Talos?"
        yield Item({"task": "clients-use-new-addresses", "ask": question})
    if home.retired:
        yield from retirement.end_of_k3s(home, machines)
        return
    if machines:
        warning = f"Converting {machines[-1]} decommissions K3s. After that, an app can be rolled back only if the K3s disk was kept."
        question = f"{warning} Does each app work on Talos?"
        yield Item({"task": "k3s-may-end", "ask": question})
        yield from installs.tasks_before_k3s_ends(home)
        yield from _joined(machines)
        return
    # No conversion of the last server runs this check here, because the operator switches K3s off.
    yield Item({"task": "nothing-is-forgotten", "done": "everything-is-assigned"}, "blocks while a workload, PVC or route would be lost with K3s")
    yield from installs.tasks_before_k3s_ends(home)
    names = ", ".join(machine.name for machine in home.machines)
    yield Item({"task": "k3s-may-end", "ask": f"Does each app work on Talos? Then run `migrate finish`, and switch off K3s ({names})."})


def _wave(home: Home, apps: Sequence[str]) -> Iterator[Row]:
    """Only apps without data share a row before the soak, because they have no downtime. A tunnel has a row of its own."""
    assigned = home.assignment.apps
    tunnels = [name for name in apps if way_to_the_ingress(assigned[name], home.assignment) is not None]
    for is_shared, names in groupby(apps if len(apps) > 1 else (), lambda name: home.proposals[name].method == "stateless" and name not in tunnels):
        items = [Item({"app": name, "to": "protected"}) for name in names]
        if is_shared:
            yield from (items[n : n + _APPS_IN_A_ROW] for n in range(0, len(items), _APPS_IN_A_ROW))
            continue
        for item in items:
            if [item.values["app"]] == tunnels[:1]:
                later = (name for name in apps[apps.index(tunnels[0]) + 1 :] if assigned[name].routes)
                yield from (Item({"app": name, "to": "prepared"}, f"{tunnels[0]} needs its routes on Talos") for name in later)
            yield item
    commits = [Item({"app": name}) for name in apps]
    yield from [commits] if len(apps) > 1 else commits


# ---- the apps that start first in an all-at-once migration: DNS servers, and the login servers that routes ask ----


_HOST = re.compile(r"https?://(?P<host>(?P<service>[\w-]+)(\.(?P<namespace>[\w-]+))?[\w.-]*)")


def _apps_for_dns(home: Home) -> list[str]:
    """The apps that serve DNS to the home, after those that they need, such as an upstream resolver."""
    return _after_their_needs(dns_servers(home.assignment), home)


def _apps_for_logins(home: Home) -> list[str]:
    """The login servers, after the apps that they need. Without its server, a route does not answer as it did on K3s."""
    servers = {*_login_servers(app.name, home) for app in home.apps}
    return _after_their_needs(sorted(servers), home)


def _after_their_needs(apps: Iterable[str], home: Home) -> list[str]:
    calls = {app.name: app.calls for app in home.apps}
    seen: set[str] = set()

    def with_needs(names: Iterable[str]) -> Iterator[str]:
        for name in names:
            if name not in seen:
                seen.add(name)
                yield from with_needs([*calls[name], *_login_servers(name, home)])
                yield name

    return list(with_needs(apps))


def _login_servers(name: str, home: Home) -> Iterator[str]:
    """The apps that Traefik or ingress-nginx asks about each request to an app."""
    assignment = home.assignment
    app = assignment.apps[name]
    for key in (*app.owned, *app.shared):
        manifest = assignment.objects[key]
        url = value_at(manifest, "spec.forwardAuth.address") or ObjectMeta(manifest).annotations.get("nginx.ingress.kubernetes.io/auth-url")
        if not (found := _HOST.match(url or "")):
            continue
        service = ObjectKey("Service", found["namespace"] or key.namespace, found["service"])
        if service in assignment.objects:
            yield from assignment.places[service].apps
        else:
            yield from (other.name for other in home.apps if found["host"] in other.hosts)
