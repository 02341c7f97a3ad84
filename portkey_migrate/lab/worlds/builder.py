"""Builds a simulation from a world's file: clusters, objects, controllers and users. Then it runs until everything is stable."""

import hashlib
import itertools
from collections.abc import Iterator, Mapping
from ipaddress import ip_network

from portkey_migrate.lab import app_facts
from portkey_migrate.lab.api.rights import Rule, User
from portkey_migrate.lab.app_facts import Facts
from portkey_migrate.lab.commands.catalog import COMMANDS
from portkey_migrate.lab.controllers import secrets
from portkey_migrate.lab.controllers.ingress import NAME, IngressController
from portkey_migrate.lab.controllers.ingress import NAMESPACE as INGRESS
from portkey_migrate.lab.controllers.nodes import NAMESPACE as LEASES
from portkey_migrate.lab.controllers.nodes import Leases
from portkey_migrate.lab.controllers.secrets import ExternalSecrets
from portkey_migrate.lab.controllers.volsync import VolSync
from portkey_migrate.lab.environment import Dns, Environment, Git
from portkey_migrate.lab.gitops.argocd import Applications, ApplicationSets
from portkey_migrate.lab.gitops.argocd_sync import NAMESPACE as ARGOCD
from portkey_migrate.lab.initial_objects import (
    INITIAL_WRITER,
    certificate,
    create_platform_secrets,
    create_storage,
    make,
    secret_value,
    token,
    workload_spec,
)
from portkey_migrate.lab.latency import Range
from portkey_migrate.lab.machines.k3s import CLUSTER as K3S_CLUSTER
from portkey_migrate.lab.machines.k3s import EtcdMembers
from portkey_migrate.lab.machines.person import ScriptedAnswers
from portkey_migrate.lab.network.connections import RelayWatcher
from portkey_migrate.lab.network.public_dns import ExternalDns, Zone
from portkey_migrate.lab.network.users import Callers, HostUsers, UserObserver, Users
from portkey_migrate.lab.objects.kinds import KINDS
from portkey_migrate.lab.objects.store import Object, merge_patch
from portkey_migrate.lab.platform import clusters
from portkey_migrate.lab.platform.components import definition_of, start_argocd
from portkey_migrate.lab.platform.controllers import Programs, ServiceAddresses
from portkey_migrate.lab.platform.operators import MariaDBs, PrometheusOperator, RunnerSets
from portkey_migrate.lab.programs.containers import Containers
from portkey_migrate.lab.storage.ceph import Ceph
from portkey_migrate.lab.storage.exports import Exports
from portkey_migrate.lab.storage.folders import Folders, Nfs
from portkey_migrate.lab.storage.restic import VolsyncData
from portkey_migrate.lab.verdict.cluster_audit import SingleApps
from portkey_migrate.lab.world import START, Simulation
from portkey_migrate.lab.worlds import homes, k3s_platform
from portkey_migrate.lab.worlds.chart import render
from portkey_migrate.lab.worlds.hardware import create_machines
from portkey_migrate.lab.worlds.home_repository import repository
from portkey_migrate.lab.worlds.homes import OF_HOMES
from portkey_migrate.lab.worlds.k3s_platform import REPOSITORY

#: The numbers between the first writes of two clients of an app.
_FIRST_WRITES = 10**9
#: The clusters run for this long before the first command, so that all of it has settled.
SETTLE_SECONDS = 7 * 3600.0
#: The controllers of components that only the portkey cluster has.
_OF_PORTKEY = (ExternalSecrets, VolSync, Applications, ApplicationSets, ServiceAddresses, MariaDBs, PrometheusOperator, RunnerSets, ExternalDns)
_LISTS_EVERYTHING = Rule(("list",), ("*",), ("*",))  # only on K3s
_READ = ("get", "list", "watch")
#: The role of `migrate`: what `migrate roles` prints for the shipped plan, for both clusters together (tests/commands/cli/test_roles.py).
ROLE = (
    _LISTS_EVERYTHING,
    Rule((*_READ, "create", "delete"), ("",), ("configmaps", "endpoints", "persistentvolumeclaims", "pods", "secrets", "services")),
    Rule((*_READ, "create", "patch", "delete"), ("",), ("namespaces", "persistentvolumes", "resourcequotas")),
    Rule((*_READ, "patch", "delete"), ("",), ("nodes",)),
    Rule(("patch",), ("",), ("configmaps", "persistentvolumeclaims", "pods", "secrets", "services")),
    Rule(_READ, ("autoscaling",), ("horizontalpodautoscalers",)),
    Rule(_READ, ("",), ("events", "limitranges")),
    Rule(("get",), ("",), ("pods/log", "pods/proxy", "serviceaccounts")),
    Rule(("create",), ("",), ("pods/eviction", "pods/exec")),
    Rule(
        (*_READ, "create", "patch", "delete"), ("admissionregistration.k8s.io",), ("validatingadmissionpolicies", "validatingadmissionpolicybindings")
    ),
    Rule((*_READ, "patch"), ("apps",), ("daemonsets", "deployments", "statefulsets")),
    Rule(("delete",), ("apps",), ("deployments", "statefulsets")),
    Rule(("create",), ("apps",), ("deployments",)),
    Rule((*_READ, "create", "patch", "delete"), ("apps",), ("replicasets",)),
    Rule(("patch",), ("apps",), ("deployments/scale", "statefulsets/scale")),
    Rule((*_READ, "create", "patch"), ("argoproj.io",), ("applications", "appprojects")),
    Rule(_READ, ("argoproj.io",), ("applicationsets",)),
    Rule((*_READ, "patch", "delete"), ("batch",), ("cronjobs",)),
    Rule(("patch",), ("batch",), ("cronjobs/status",)),
    Rule((*_READ, "delete"), ("batch",), ("jobs",)),
    Rule((*_READ, "patch", "delete"), ("actions.github.com",), ("autoscalingrunnersets",)),
    Rule((*_READ, "patch", "delete"), ("k8s.mariadb.com",), ("mariadbs",)),
    Rule((*_READ, "patch", "delete"), ("monitoring.coreos.com",), ("alertmanagers",)),
    Rule(_READ, ("monitoring.coreos.com",), ("prometheuses",)),
    Rule((*_READ, "create"), ("coordination.k8s.io",), ("leases",)),
    Rule(("patch", "delete"), ("coordination.k8s.io",), ("leases",), names=("portkey-migrate",)),
    Rule((*_READ, "create", "delete"), ("cilium.io",), ("ciliumloadbalancerippools",)),
    Rule((*_READ, "create", "delete"), ("metallb.io",), ("bgpadvertisements", "ipaddresspools", "l2advertisements")),
    Rule((*_READ, "create", "patch", "delete"), ("discovery.k8s.io",), ("endpointslices",)),
    Rule((*_READ, "delete"), ("external-secrets.io",), ("externalsecrets",)),
    Rule(_READ, ("external-secrets.io",), ("clustersecretstores", "secretstores")),
    Rule(_READ, ("cert-manager.io",), ("certificates", "clusterissuers", "issuers")),
    Rule((*_READ, "create", "patch"), ("apiextensions.k8s.io",), ("customresourcedefinitions",)),
    Rule(_READ, ("cilium.io",), ("ciliumclusterwidenetworkpolicies", "ciliumnetworkpolicies")),
    Rule(_READ, ("crd.projectcalico.org",), ("globalnetworkpolicies",)),
    Rule(_READ, ("policy.networking.k8s.io",), ("adminnetworkpolicies",)),
    Rule((*_READ, "delete"), ("networking.k8s.io",), ("ingresses",)),
    Rule(_READ, ("networking.k8s.io",), ("ingressclasses",)),
    Rule((*_READ, "create", "patch", "delete"), ("networking.k8s.io",), ("networkpolicies",)),
    Rule((*_READ, "patch", "delete"), ("policy",), ("poddisruptionbudgets",)),
    Rule((*_READ, "create", "delete"), ("snapshot.storage.k8s.io",), ("volumesnapshots",)),
    Rule((*_READ, "create", "patch"), ("storage.k8s.io",), ("storageclasses",)),
    Rule(_READ, ("storage.k8s.io",), ("volumeattachments",)),
    Rule(("get",), ("storage.k8s.io",), ("csidrivers",)),
    Rule((*_READ, "patch", "delete"), ("volsync.backube",), ("replicationsources",)),
    Rule(_READ, ("longhorn.io",), ("backups", "backuptargets", "nodes", "recurringjobs", "replicas", "settings", "volumes")),
    Rule(_READ, ("velero.io",), ("backups", "datauploads", "podvolumebackups", "schedules")),
)
#: Every user can also ask for its own permissions (kubernetes.io, "Default roles": system:basic-user). A fence that is a quota needs a
#: PriorityClass, and a move that an earlier release has begun changes Ingresses.
_RULES = (
    *ROLE,
    Rule(("create", "patch"), ("networking.k8s.io",), ("ingresses",)),
    Rule((*_READ, "create", "delete"), ("scheduling.k8s.io",), ("priorityclasses",)),
    Rule(("create",), ("authorization.k8s.io",), ("selfsubjectaccessreviews", "selfsubjectrulesreviews")),
)


def build_world(facts: Facts, seed: int, ranges: Mapping[str, Range] | None = None) -> Simulation:
    """The simulation after some hours, with the clock at the first command and an empty ledger."""
    world = Simulation(seed, str(facts["name"]), start=START - SETTLE_SECONDS, ranges=ranges)
    world.canary = "canary-" + hashlib.sha256(f"{facts['name']}:{seed}".encode()).hexdigest()[:24]
    users = Users(facts, _clients(facts), START)
    environment = world.environment = Environment(dict(facts), users, Git(), dict(facts["images"]), Dns(dict(facts["dns"])))
    environment.git = _git(facts, environment)
    k3s_platform.add_to_git(world, facts)
    world.operator = ScriptedAnswers()
    world.ceph, world.nfs, world.folders = Ceph(), Nfs(), Folders()
    world.volsync, world.exports = VolsyncData(), Exports()
    world.single_apps, world.zone = SingleApps(facts["apps"]), Zone()
    world.commands.update({name: run for name, (run, _) in COMMANDS.items()})
    _add_backups(world, facts)
    create_machines(world, facts)
    world.leases = Leases(environment.silent_nodes)
    world.store.time_dependent["Lease"] = world.leases.renewed
    for cluster, cluster_facts in facts["clusters"].items():
        if cluster_facts.get("pod-security"):
            world.store.pod_security[cluster] = cluster_facts["pod-security"]
        if clusters.is_later(cluster_facts):
            clusters.prepare(world, cluster, cluster_facts["version"])
        else:
            _create_cluster(world, cluster, cluster_facts)
    _deploy_apps(world, facts)
    create_platform_secrets(world, facts)
    if facts["clusters"]["source"].get("platform"):
        world.run_until(START - 600)  # the apps have their nodes by then, so these Pods do not change where they run
        k3s_platform.create(world, facts)
    world.run_until(START)
    secrets.store_passwords(world)
    world.started = START
    world.store.ledger.clear()
    environment.users.restart(world)
    return world


def _create_cluster(world: Simulation, cluster: str, cluster_facts: Facts) -> None:
    """A cluster that exists before the first command. If its `argocd` is null, it has no Argo CD, and its API does not know Applications."""
    world.store.add_cluster(cluster)
    world.hosts[f"{cluster}.lab"] = cluster
    world.releases[cluster] = cluster_facts["version"]
    others = (UserObserver, RelayWatcher, Containers, Programs, *([EtcdMembers] if cluster == K3S_CLUSTER else []))
    if "products" in cluster_facts:
        world.store.needs_definitions.add(cluster)
        homes.create_cluster(world, cluster, cluster_facts, [kind(cluster) for kind in (*clusters.KUBERNETES, *others)])
        return
    world.store.missing_groups[cluster] = OF_HOMES
    rules = tuple(rule for rule in _RULES if cluster == "source" or rule != _LISTS_EVERYTHING)
    world.tokens[cluster] = {token(world, cluster): User("system:serviceaccount:portkey-migrate:migrate", ("system:authenticated",), rules)}
    _create_base_objects(world, cluster, cluster_facts)
    create_storage(world, cluster, cluster_facts)
    if cluster_facts.get("argocd"):
        start_argocd(world, cluster)
    else:
        world.store.missing_groups[cluster] |= {KINDS["Application"].group}
    if cluster == "source":
        _define_kinds_of_charts(world)
        for app, values in world.environment.facts["apps"].items():
            _create_objects_outside_git(world, cluster, app, values)
    for kind in (*clusters.KUBERNETES, *_OF_PORTKEY, *others, IngressController):
        world.add(kind(cluster))


def _define_kinds_of_charts(world: Simulation) -> None:
    """K3s has the definitions of the custom resources that the operator's own charts contain."""
    templates = (chart.get("templates", {}).values() for chart in world.environment.facts.get("charts", {}).values())
    for kind in sorted({template["kind"] for template in itertools.chain.from_iterable(templates)}):
        if KINDS[kind].crd:
            make(world, "source", definition_of(kind))


def _clients(facts: Facts) -> Iterator[HostUsers | Callers]:
    """The users of each host, and the workloads that call others, on each cluster."""
    writers = dict.fromkeys(facts["apps"], 0)  # folder → clients that write to its data
    for folder, values in facts["apps"].items():
        entrances = [one for name, part in app_facts.parts(folder, values).items() for one in app_facts.entrances(name, part) if one.users]
        for one in entrances:
            writes, name = bool(one.users.get("writes")), one.name if one.name == folder else f"{folder}/{one.name}"
            first, port = _FIRST_WRITES * writers[folder], int(one.users.get("port", 443))
            yield HostUsers(name, folder, one.host, one.users["path"], float(one.users["period"]), writes, first, port)
            writers[folder] += writes
    for folder, values in facts["apps"].items():
        for workload, part in app_facts.parts(folder, values).items():
            for cluster, one in itertools.product(facts["clusters"], part.get("calls", ())):
                called, writes = one.get("app") or one["to"].rpartition(":")[0].split(".")[1], bool(one.get("writes"))
                name = f"{workload} on {cluster} to {one['to']}"
                yield Callers(name, called, (folder, workload), cluster, one["to"], writes, _FIRST_WRITES * writers[called])
                writers[called] += writes


def _add_backups(world: Simulation, facts: Facts) -> None:
    for app in (part for folder, values in facts["apps"].items() for part in app_facts.parts(folder, values).values()):
        if app.get("backup"):
            path = f"{world.canary}-restic-root{app['backup']['repository']}"  # it begins with a value of External Secrets' store
            world.volsync.add_past_backups(world, path, facts["storage"]["history-days"])


def _git(facts: Facts, environment: Environment) -> Git:
    """The rendered folders of each revision. With `pinned`, all images are given by their digests, and every node has pulled them."""
    if "products" in facts["clusters"]["source"]:
        return repository(facts)

    def pinned(image: str) -> str:
        if not facts.get("pinned") or "@" in image:
            return image
        return f"{image}@{environment.add_image(image)}"

    git, values = Git(), facts["apps"]
    for revision, apps in facts["git"].items():
        git.revisions[revision] = {app_facts.folder(app, values[app]): render(app, merge_patch(values[app], apps[app]), pinned) for app in apps}
    return git


def _create_base_objects(world: Simulation, cluster: str, cluster_facts: Facts) -> None:
    """What exists before the apps: namespaces, nodes with their Leases, the ingress's address and external-dns."""
    for name in ("default", "kube-system", LEASES, *([ARGOCD] if cluster_facts.get("argocd") else []), INGRESS, *cluster_facts.get("namespaces", ())):
        make(world, cluster, {"kind": "Namespace", "metadata": {"name": name}})
    homes.create_nodes(world, cluster, cluster_facts)
    ports = [{"name": "http", "port": 80, "protocol": "TCP"}, {"name": "https", "port": 443, "protocol": "TCP"}]
    service = {"kind": "Service", "metadata": {"name": NAME, "namespace": INGRESS}, "spec": {"type": "LoadBalancer", "ports": ports}}
    make(world, cluster, {**service, "status": {"loadBalancer": {"ingress": [{"ip": cluster_facts["ingress"], "ipMode": "VIP"}]}}})
    for name, daemonset in cluster_facts.get("daemonsets", {}).items():
        labels, image = {"app.kubernetes.io/name": name}, daemonset["image"]
        metadata = {"name": name, "namespace": "kube-system", "labels": labels, "annotations": daemonset.get("annotations", {})}
        world.environment.add_image(image)
        spec = workload_spec(labels, {"containers": [{"name": name, "image": image}]})
        make(world, cluster, {"kind": "DaemonSet", "metadata": metadata, "spec": spec})
    # The range from which Cilium gives addresses, on K3s too.
    pool = {"blocks": [{"cidr": str(ip_network(f"{cluster_facts['ingress']}/27", strict=False))}]}
    make(world, cluster, {"kind": "CiliumLoadBalancerIPPool", "metadata": {"name": "default"}, "spec": pool})
    if cluster_facts.get("external-dns"):
        external_dns(world, cluster, cluster_facts["external-dns"]["owner"])


def external_dns(world: Simulation, cluster: str, owner: str, name: str = "external-dns") -> None:
    """The Deployment of external-dns, in a namespace of its name, with the cluster's own flags."""
    make(world, cluster, {"kind": "Namespace", "metadata": {"name": name}})
    image = "registry.k8s.io/external-dns/external-dns:v0.20.0"
    world.environment.add_image(image)
    args = ["--source=ingress", "--provider=cloudflare", "--registry=txt", f"--txt-owner-id={owner}", "--policy=upsert-only", "--interval=5m"]
    args.append("--annotation-filter=external-dns.alpha.kubernetes.io/exclude notin (true)")
    labels = {"app.kubernetes.io/name": name}
    spec = workload_spec(labels, {"containers": [{"name": name, "image": image, "args": args}]}, replicas=1)
    make(world, cluster, {"kind": "Deployment", "metadata": {"name": name, "namespace": name, "labels": labels}, "spec": spec})


def _create_objects_outside_git(world: Simulation, cluster: str, app: str, values: Facts) -> None:
    """The objects of an app that are not in Git: its namespace, the Secret from External Secrets, and the certificate from cert-manager."""
    parts = app_facts.parts(app, values)
    # K3s enforces nothing unless somebody asks for it.
    labels = {} if any(app_facts.uses_host(one) for one in (values, *parts.values())) else {"pod-security.kubernetes.io/enforce": "baseline"}
    make(world, cluster, {"kind": "Namespace", "metadata": {"name": app, "labels": labels}})
    for name, part in parts.items():
        if part.get("secret"):
            data = {key: secret_value(world, f"{name}-{key}") for key in part["secret"]}
            make(world, cluster, {"kind": "Secret", "metadata": {"name": f"{name}-secret", "namespace": app}, "type": "Opaque", "data": data})
        for one in app_facts.entrances(name, part):
            data = {"tls.crt": certificate(world, one.host), "tls.key": secret_value(world, f"{one.name}-key")}
            metadata = {"name": f"{one.name}-tls", "namespace": app}
            make(world, cluster, {"kind": "Secret", "metadata": metadata, "type": "kubernetes.io/tls", "data": data})


def _deploy_apps(world: Simulation, facts: Facts) -> None:
    """Argo CD deploys the apps. On a cluster without it, people have applied the manifests of a revision (`applied`)."""
    if "products" in facts["clusters"]["source"]:
        homes.deploy(world, facts)
        return
    for cluster, cluster_facts in facts["clusters"].items():
        for manifest in cluster_facts.get("objects", ()):  # what people have installed by hand
            make(world, cluster, manifest)
        for _, manifests in sorted(world.environment.git.revisions.get(cluster_facts.get("applied"), {}).items()):
            for manifest in manifests:
                make(world, cluster, manifest)
    with_argocd = {cluster: one for cluster, one in facts["clusters"].items() if one.get("argocd") and not clusters.is_later(one)}
    for when, cluster in sorted((_sync_start(world, cluster_facts), cluster) for cluster, cluster_facts in with_argocd.items()):
        world.run_until(when)
        _create_applicationset(world, cluster, with_argocd[cluster]["argocd"], facts["apps"])
    _run_dry_syncs(world, with_argocd)


# ---- Argo CD ----


def _sync_start(world: Simulation, cluster_facts: Facts) -> float:
    """When a cluster's Argo CD began to follow its revision: long ago, or at a random time before the first command."""
    since = cluster_facts["argocd"].get("since")
    return START - SETTLE_SECONDS + 60 if not since else START - 3600.0 * world.rng("argocd-since").uniform(*since["hours"])


def _create_applicationset(world: Simulation, cluster: str, argocd_facts: Facts, apps: Facts) -> None:
    policy: Object = {"syncOptions": ["ServerSideApply=true", "CreateNamespace=true"]}
    if argocd_facts.get("automated"):
        policy["automated"] = dict(argocd_facts["automated"])
    template = {
        "metadata": {"name": "{{.name}}"},
        "spec": {
            "project": "default",
            "source": {"repoURL": REPOSITORY, "targetRevision": argocd_facts["revision"], "path": "{{.path}}"},
            "destination": {"server": "https://kubernetes.default.svc", "namespace": "{{.name}}"},
            "syncPolicy": policy,
        },
    }
    if argocd_facts["apps"] == "all":
        stacks = sorted({app_facts.folder(app, one).partition("/")[0] for app, one in apps.items()})
        directories = [{"path": f"{stack}/*"} for stack in stacks]
        generator: Object = {"git": {"repoURL": REPOSITORY, "revision": argocd_facts["revision"], "directories": directories}}
    else:
        generator = {"list": {"elements": [{"name": app, "path": app_facts.folder(app, apps[app])} for app in argocd_facts["apps"]]}}
    spec: Object = {"goTemplate": True, "generators": [generator], "template": template}
    if argocd_facts.get("tolerates"):
        spec["ignoreApplicationDifferences"] = [{"jsonPointers": list(argocd_facts["tolerates"])}]
    if argocd_facts.get("preserve"):
        spec["syncPolicy"] = {"preserveResourcesOnDeletion": True}
    make(world, cluster, {"kind": "ApplicationSet", "metadata": {"name": "apps", "namespace": ARGOCD}, "spec": spec})


def _run_dry_syncs(world: Simulation, with_argocd: Facts) -> None:
    """A dry run of each app has left its result in operationState."""
    for cluster, cluster_facts in with_argocd.items():
        if not cluster_facts["argocd"].get("tried"):
            continue
        world.run_until(world.now + 60)
        for app in world.store.list(cluster, "Application", ARGOCD):
            operation = {"initiatedBy": {"username": "admin"}, "sync": {"dryRun": True, "syncStrategy": {"apply": {}}}}
            world.store.patch(cluster, "Application", ARGOCD, app["metadata"]["name"], {"operation": operation}, INITIAL_WRITER)
