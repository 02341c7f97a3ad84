"""The tasks that install on Talos what K3s has: what K3s brought along, and what the apps need."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from portkey_migrate.apps.copies.copying import DEFINITION
from portkey_migrate.apps.gitops.argocd.applications import sources_of
from portkey_migrate.apps.platform.carried import COPY_PLATFORM_SETTINGS
from portkey_migrate.apps.platform.custom_dns import CUSTOM_DNS
from portkey_migrate.apps.platform.seed import GITOPS_KEYS
from portkey_migrate.apps.secrets.writers import SEALING_KEY
from portkey_migrate.core.cluster.names import is_default_class
from portkey_migrate.core.cluster.workloads import BUILT_IN
from portkey_migrate.core.model import Task, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.known_products import Product
from portkey_migrate.core.model.tasks import Commands
from portkey_migrate.core.model.versions import numbers
from portkey_migrate.core.model.ways import REBIND
from portkey_migrate.core.plan.commands import with_overrides
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.objects import ObjectMeta, short_kind
from portkey_migrate.inspection.assignment.platform_parts import main_image
from portkey_migrate.inspection.storage.ways import LONGHORN
from portkey_migrate.inspection.workloads.pod_security import needs_privileged
from portkey_migrate.planning.home import Home, describe, gives_addresses
from portkey_migrate.planning.k3s.products import COMPONENTS, MONITORING, ROOK, STORAGE, component_of, components
from portkey_migrate.planning.platform import cilium, definitions, monitoring, platform_services, rook
from portkey_migrate.planning.platform.other_components import OtherComponent, other_components
from portkey_migrate.planning.platform.overrides import overrides_of
from portkey_migrate.planning.platform.releases import Release, deployer_of, releases_of
from portkey_migrate.planning.platform.running_versions import downgrades
from portkey_migrate.planning.platform.settings import Settings
from portkey_migrate.systems.kube.helm_values import is_encrypted
from portkey_migrate.traffic.home_dns import dns_servers

#: These are installed after all storage.
_CAN_HAVE_CLAIMS = ("traefik", "ingress-nginx", "argocd", "flux-system", MONITORING.name)
_LABELLED = r"--for=jsonpath={.metadata.labels.pod-security\.kubernetes\.io/enforce}=privileged"
#: Flux removes the labels of the manager `kubectl` from a namespace that Git has too (facts/flux#drift).
_OWN_MANAGER = "--field-manager=portkey-migrate"
_ISSUED = {"cert-manager.io/issuer-name", "cert-manager.io/certificate-name"}
KUBECTL = ("kubectl", "--context", "{target}")

#: About a file that the next command applies.
ADDRESSES = "Does {file} contain only addresses that nothing else in your network uses, and that your router gives to no device?"


class Item(NamedTuple):
    """One item of a phase's `do`, with a comment."""

    values: dict[str, Any]
    comment: str = ""


def wanted(home: Home) -> list[Product]:
    """The components that Talos lacks, in the order of their installation."""
    _, target = home.products
    names = set(home.missing)
    if home.target is None:
        names |= {one.name for one in COMPONENTS if one.name in target or (one.also_named and one.also_named in target)} | {"metrics-server"}
        names |= {one.name for one in COMPONENTS if one.repository and (one.chart or one.name) in home.charts} - {"traefik", "ingress-nginx"}
        names |= {"snapshot-controller", "volsync"} if home.source.all("ReplicationSource") else set()
    else:  # it can have another ingress controller or another storage
        names -= {"ingress-nginx", "traefik"} if home.addresses("target") else set()
    if home.converts_machines or gives_addresses(home.on_talos):
        names.discard("metallb")  # Cilium, or what Talos has already, gives the addresses
    else:
        names.add("metallb")
    return [component for component in COMPONENTS if component.name in names and releases_of(component, home)]


def releases(home: Home) -> list[Release]:
    """What the plan installs, in order. One chart can bring several components."""
    found: dict[tuple[str, str], Release] = {}
    for release in (release for component in wanted(home) for release in releases_of(component, home)):
        found.setdefault((release.namespace, release.name), release)
    on_talos = {key.name for key in home.on_talos.cluster if key.kind in BUILT_IN}
    additions = (release for release in _of_components_on_talos(home) if release.chart.startswith(("cert-manager-", "trust-manager")))
    missing = (release for release in additions if on_talos.isdisjoint(key.name for key in release.workloads))
    every = [*found.values(), *missing, *rook.for_talos(home).releases, *monitoring.for_talos(home).values()]
    # The chart of a driver can have a VolumeSnapshotClass.
    return sorted(every, key=lambda release: (release.component.name != "snapshot-controller", release.component.name in _CAN_HAVE_CLAIMS))


def others(home: Home) -> list[OtherComponent]:
    """The components about which the operator decides."""
    return list(other_components(home, releases(home)))


def _of_components_on_talos(home: Home) -> list[Release]:
    """The releases on K3s of the components that Talos has already. It can still lack one of them, such as a DNS webhook of cert-manager."""
    names = components(home.on_talos)
    return [release for component in COMPONENTS if component.name in names for release in releases_of(component, home) if release.origin]


def privileged_namespaces(home: Home, other: OtherComponent | None = None) -> list[str]:
    """The namespaces in which Pods use their node: those of one other component, or else those of all releases."""
    found = [] if other else releases(home)
    workloads = other.workloads if other else [key for release in found for key in release.workloads]
    names = [release.namespace for release in found if release.component.privileged]
    names += [key.namespace for key in workloads if any(needs_privileged(pods.spec) for pods in home.assignment.pods_of(key))]
    return list(dict.fromkeys(names))


def namespaces_file(other: OtherComponent | None) -> str:
    """The file with the privileged namespaces. A component that the operator can leave has its own."""
    return f"talos/namespaces-of-{other.name}.yaml" if other else "talos/namespaces.yaml"


def planned_tasks(home: Home) -> list[Task]:
    """The tasks that carry releases and settings, as a plan will have them. One with an open decision is left out."""
    found = releases(home)
    settings = Settings(home, found)
    planned = [Task("", "", copies=tuple(map(str, (*settings.gateway_api, *settings.definitions, *settings.for_charts, *settings.copied))))]
    for release in found:
        overrides = {path: override.value for path, override in overrides_of(release, home).items()}
        if not any(isinstance(value, dict) for value in overrides.values()):
            planned.append(Task(release.name, "run", commands=Commands(with_overrides((tuple(_helm(release, home)),), overrides))))
    return planned


def doubts(home: Home) -> Iterator[str]:
    """What Talos does not get of the platform of K3s, with the consequence."""
    found = releases(home)
    yield from downgrades(home)
    yield from filter(None, map(_version_doubt, found))
    if any(release.component.name == "ingress-nginx" for release in found):  # facts/platform-components#the-end-of-ingress-nginx
        yield "ingress-nginx gets no security fixes since March 2026. Talos gets it so that your Ingresses work. Replace it after the migration."
    without_values = [release for release in found if release.origin is None and not release.folder and _is_of_the_owner(release, home)]
    for installer in filter(None, (_installer_of_flux(release, home) for release in without_values)):
        yield f"Talos gets Flux from a chart. If you have patched the controllers of {installer}, add that to the task as `overrides`."
    if defaults := [release.name for release in without_values if not _installer_of_flux(release, home)]:
        yield (
            f"The Helm values of {', '.join(defaults)} were not found, so Talos gets the defaults. Add your settings to the task as `overrides`. "
            "If a chart in Git has them, run `migrate init --replan --repo PATH`."
        )
    if kept := [release.name for release in _of_components_on_talos(home) if release.values and release not in found]:
        yield f"Talos has these components already, so it does not get the Helm values that they have on K3s: {', '.join(kept)}."
    if obstacle := rook.for_talos(home).obstacle:
        yield f"The plan does not install Rook, because {obstacle}. Install it yourself, without any pool, file system or object store."
    if plugins := _lost_plugins(home, found):
        yield f"Argo CD on Talos lacks the plugin {listed(plugins)}, so it cannot deploy the Applications with it. Add it to the task as `overrides`."
    settings = Settings(home, found)
    for release in settings.possible:
        yield from _doubts_about_values(release, home)
    yield from settings.doubts()
    yield from home.longhorn_disks.doubts()
    yield from platform_services.doubts(home, found, settings.copied)
    yield from cilium.doubts(home)


def not_copied(home: Home) -> dict[str, list[str]]:
    """The names of the owner's objects beside the platform that stay on K3s, by the reason."""
    return Settings(home, releases(home)).not_copied


def _doubts_about_values(release: Release, home: Home) -> Iterator[str]:
    if release.deployer is not None and value_at(home.source.cluster.get(release.deployer), "spec.postRenderers"):
        yield f"{release.name} is installed without the postRenderers of its HelmRelease."
    for file in (file for file in release.files if is_encrypted(home.values_in_git(file) or {})):
        yield f"{file} is encrypted. {release.name} gets it from your `sops`, which needs your key on this computer."


def _lost_plugins(home: Home, found: Sequence[Release]) -> list[str]:
    if not any(release.component.name == "argocd" and release.origin is None and not release.folder for release in found):
        return []
    sources = (source for application in home.source.all("Application") for source in sources_of(application))
    return sorted({value_at(source, "plugin.name") or "without a name" for source in sources if "plugin" in source})


def _version_doubt(release: Release) -> str:
    """Names an older program or another major version. Any other change is only in the comment of its task."""
    on_k3s, on_talos = numbers(release.running), numbers(release.program)
    if not (on_k3s and on_talos) or (on_talos >= on_k3s and on_talos[0] == on_k3s[0]):
        return ""
    return (
        f"{release.name} goes {'back' if on_talos < on_k3s else 'up'} from {release.running} to {release.program}, because `migrate` knows no chart "
        f"with {release.running}. If there is one, write its version into the task, in place of {release.version}."
    )


def _comment(release: Release) -> str:
    notes = [release.component.why]
    if release.workloads and release.program not in ("", release.running):
        notes.append(f"this chart runs {release.program}, because no chart with {release.running or 'the version'} of K3s is known")
    if release.is_built_by_k3s:
        notes.append("without its schema, the chart ignores outdated values, as on K3s")
    return "; ".join(filter(None, notes))


def _installer_of_flux(release: Release, home: Home) -> str:
    """What has installed a Flux that has no Helm values; "" for any other component."""
    if release.component.name != "flux-system":
        return ""
    if home.assignment.index.of_kind("FluxInstance.fluxcd.controlplane.io"):
        return "your FluxInstance"
    deployers = ([deployer.kind for deployer in home.assignment.deployers.of(key)] for key in release.workloads)
    return "`flux bootstrap`" if ["Kustomization"] in deployers else ""


def _is_of_the_owner(release: Release, home: Home) -> bool:
    """Whether the owner has installed a component, and not K3s."""
    return any("rancher/" not in main_image(pods) for key in release.workloads for pods in home.assignment.pods_of(key))


def questions(home: Home) -> Iterator[Item]:
    """What the operator has to prepare for the platform, before a chart is rendered or a machine is converted."""
    names = {component.name for component in wanted(home)}
    if "local-path-provisioner" in names and not home.converts_machines:
        question = (
            "Does the machine configuration of each Talos node have a UserVolumeConfig with `name: local-path-provisioner`, for example with "
            "`volumeType: directory`? From Talos 1.14 on, apps can run programs from it only if its `mount.secure` is false."
        )
        yield Item({"task": "local-path-has-its-volume", "ask": question}, "Talos lets Pods write below /var/mnt only in such a volume")
    if LONGHORN in names:
        question = "Does the installer image of the Talos machines have the extensions iscsi-tools and util-linux-tools"
        mount = "" if home.converts_machines else ", and does each kubelet have an `rshared` mount of /var/lib/longhorn (`extraMounts`)"
        yield Item({"task": "longhorn-works-on-talos", "ask": f"{question}{mount}?"}, "Longhorn needs them")


def tasks(home: Home) -> Iterator[Item]:
    """All tasks of the platform."""
    found = releases(home)
    settings = Settings(home, found)
    yield from _allow_host_access(home)
    if not cilium.gateways(home):
        yield from _copy_task("copy-gateway-api", settings.gateway_api, "before the charts that need its definitions")
    yield from _copy_task("copy-definitions", settings.definitions, "charts and settings have these kinds before anything defines them")
    if home.generated_secrets:
        yield Item({"task": "seed-global-secrets"}, "before their generator, which would make new passwords")
    yield from _copy_task("copy-what-charts-name", settings.for_charts, "their values name these objects")
    yield from _keys(home)
    components_wanted = [*wanted(home), ROOK]
    firsts = {release.component.name: release for release in reversed(found) if release.component in components_wanted}
    if "cert-manager" in firsts and any(_ISSUED & ObjectMeta(secret).annotations.keys() for secret in home.source.all("Secret")):
        yield Item({"task": "seed-tls-secrets"}, "before cert-manager, which would request new certificates")
    if "metallb" in firsts:
        yield Item({"task": "addresses-are-free", "ask": ADDRESSES.format(file="talos/addresses.yaml")})
    if rook.for_talos(home).releases or (_needs_ceph(home) and rook.has_driver_secrets(home)):
        yield Item({"task": "seed-ceph-access"}, "the Secrets with which K3s reaches Ceph")
    for release in (release for release in found if not release.stopped):
        is_first = release is firsts.get(release.component.name)
        name = release.component.name.removesuffix("-system") if is_first else f"{release.name.replace('.', '-')}-in-{release.namespace}"
        yield Item({"task": f"install-{name}"[:63].rstrip("-"), **_install(release, home)}, _comment(release))
    copied = [key for key in settings.copied if key != CUSTOM_DNS or not _forwards_all_names_to_an_app(home)]
    yield from _copy_task(COPY_PLATFORM_SETTINGS, copied, "as K3s has them when the task runs")
    if cilium.with_new_addresses(home):
        file = ["--filename", f"{{plan}}/{cilium.GATEWAYS_FILE}"]
        yield Item({"task": "create-gateways", "run": [*KUBECTL, "apply", "--server-side", *file], "done": [*KUBECTL, "get", *file]})
    for other in settings.others:
        yield from (Item({"task": "", "component": other.name} | item.values, item.comment) for item in _carry(other, settings, home))
    yield from _storage(home)
    yield from _installed_apps(home)


def tasks_before_cilium(home: Home) -> Iterator[Item]:
    """Cilium looks for the definitions of the Gateway API only when it starts."""
    if published := cilium.published_definitions(home):
        run = [[*KUBECTL, "apply", "--server-side", "--filename", address] for address in published.values()]
        done = [*KUBECTL, "wait", "--for=condition=Established", *(f"crd/{name}" for name in published), "--timeout=5s"]
        yield Item({"task": "install-gateway-api", "run": run, "done": done}, "this Cilium serves no Gateway with the definitions of K3s")
    elif cilium.gateways(home):
        yield from _copy_task("copy-gateway-api", definitions.of_gateway_api(home, releases(home)), "before Cilium, which needs them when it starts")


def tasks_after_dns(home: Home) -> Iterator[Item]:
    """The tasks that have to wait until the DNS server of the home runs on Talos."""
    if _forwards_all_names_to_an_app(home) and CUSTOM_DNS in Settings(home, releases(home)).copied:
        yield from _copy_task("copy-custom-dns", [CUSTOM_DNS], "only now, because it sends all queries of Pods to that server")


def _forwards_all_names_to_an_app(home: Home) -> bool:
    files = value_at(home.assignment.objects.get(CUSTOM_DNS), "data") or {}
    overrides = "\n".join(text for name, text in files.items() if name.endswith(".override"))
    targets = re.findall(r"[\d.]+", " ".join(re.findall(r"forward\s+\.\s(.*)", overrides)))
    return home.all_at_once and any(addresses.intersection(targets) for addresses in dns_servers(home.assignment).values())


def _allow_host_access(home: Home, other: OtherComponent | None = None) -> Iterator[Item]:
    if names := [f"namespace/{name}" for name in privileged_namespaces(home, other)]:
        yield Item(
            {"task": f"allow-host-for-{other.name}" if other else "allow-host-access",
             "run": [*KUBECTL, "apply", "--server-side", _OWN_MANAGER, "--filename", f"{{plan}}/{namespaces_file(other)}"],
             "done": [*KUBECTL, "wait", _LABELLED, *names, "--timeout=5s"]},
            "Talos allows Pods to use their node only in a namespace with a label",
        )  # fmt: skip


def _carry(other: OtherComponent, settings: Settings, home: Home) -> Iterator[Item]:
    """The tasks that run if the operator decides to carry a component."""
    yield from _allow_host_access(home, other)
    if other.release is not None:
        yield from _copy_task(f"copy-for-{other.name}", settings.before(other), "its chart needs these objects")
        yield Item({"task": f"carry-{other.name}", **_install(other.release, home)})
    elif not other.app:
        question = f"Have you installed {other.name} on Talos? On K3s it runs {listed([key.name for key in other.workloads])}."
        yield Item({"task": f"carry-{other.name}", "ask": question})
    yield from _copy_task(f"copy-beside-{other.name}", settings.after(other), "what you have added to it")


def _installed_apps(home: Home) -> Iterator[Item]:
    """The monitoring comes last, because it can need volumes and secret stores."""
    found = monitoring.for_talos(home)
    for app in (app for app in home.apps if app.installed):
        if app.name in found:
            yield Item({"task": f"install-{app.name}", **_install(found[app.name], home), "timeout": "20m"}, MONITORING.why)
        else:
            stopped = ", ".join(key.name if key.kind in BUILT_IN else short_kind(key) for key in app.workloads)
            yield Item({"task": f"{app.name}-is-installed", "ask": f"Does Talos have {app.name}, as K3s has it, but with 0 replicas of {stopped}?"})


def _copy_task(name: str, keys: list[ObjectKey], comment: str) -> list[Item]:
    return [Item({"task": name, "copies": [*map(describe, keys)]}, comment)] if keys else []


def _install(release: Release, home: Home) -> dict[str, Any]:
    """The keys of the task that installs a release."""
    component, in_namespace = release.component, [*KUBECTL, f"--namespace={release.namespace}"]
    if component.manifests and release.origin is None:
        apply = [
            [*KUBECTL, "apply", "--server-side", "--kustomize", folder.format(version=component.versions.proposed)] for folder in component.manifests
        ]
        return {
            "run": apply,
            "done": [*KUBECTL, "wait", "--for=condition=Established", "crd/volumesnapshots.snapshot.storage.k8s.io", "--timeout=5s"],
        }
    run: list[Any] = _helm(release, home)
    deployments = {key: f"deployment/{key.name}" for key in release.workloads if (key.kind, key.namespace) == ("Deployment", release.namespace)}
    clusters = [key for key in home.assignment.index.of_kind(rook.CLUSTER) if release.deployer and deployer_of(key, home) == release.deployer]
    # `done` must not succeed because of another component in the namespace: the installation would be skipped.
    if component.name == "metallb":
        run = [[*run, "--wait"], [*KUBECTL, "apply", "--server-side", "--filename", "{plan}/talos/addresses.yaml"]]
        done = [*in_namespace, "get", "ipaddresspool/home", "l2advertisement/home"]
    elif clusters:
        connected = ["--for=jsonpath={.status.phase}=Connected", f"cephcluster/{clusters[0].name}"]
        done = [*KUBECTL, f"--namespace={clusters[0].namespace}", "wait", *connected, "--timeout=5s"]
    elif stopped := monitoring.scaled_after_helm(release):
        run = [run, [*in_namespace, "scale", "--replicas=0", *stopped]]
        done = [*in_namespace, "wait", "--for=jsonpath={.spec.replicas}=0", *stopped, "--timeout=5s"]
    elif release.deployer is not None and deployments:
        done = [*in_namespace, "wait", "--for=condition=Available", *deployments.values(), "--timeout=5s"]
    elif release.deployer is None and release.namespace.removesuffix("-system") == release.name.removesuffix("-system"):
        done = [*in_namespace, "wait", "--for=condition=Available", "deployment", "--all", "--timeout=5s"]
    else:
        # Helm would wait for the address of a private Service, whose controller comes later.
        run += [] if platform_services.has_private_service(release, home) else ["--wait"]
        done = ["helm", "history", release.name, "--namespace", release.namespace, "--kube-context", "{target}"]
    overrides = overrides_of(release, home)
    return {"run": run, **({"overrides": overrides} if overrides else {}), "done": done}


def _helm(release: Release, home: Home) -> list[str]:
    if release.folder:
        chart = [f"{{repo}}/{release.folder}", "--dependency-update"]
    elif release.repository.startswith("oci://"):
        chart = [f"{release.repository.rstrip('/')}/{release.chart}", "--version", release.published_version]
    else:
        chart = [release.chart, "--repo", release.repository, "--version", release.published_version]
    layers = [*(f"{{repo}}/{file}" for file in release.files), *([f"k3s:{release.origin}"] if release.origin else [])]
    options = ["--namespace", release.namespace, "--create-namespace", *(word for layer in layers for word in ("--values", layer))]
    if _needs_ownership(release, home):
        options.append("--take-ownership")
    if release.is_built_by_k3s:  # facts/platform-components#charts-that-k3s-builds
        options.append("--skip-schema-validation")
    return ["helm", "upgrade", "--install", release.name, *chart, *options, *monitoring.stopping_options(release, home), "--kube-context", "{target}"]


def _needs_ownership(release: Release, home: Home) -> bool:
    """Whether an earlier task can copy an object of the chart without the annotations of its release. Argo CD sets none."""
    if release.folder or (release.origin is not None and release.origin.kind == "Application"):
        return True
    unmarked = {key for key in home.assignment.index.of_kind(DEFINITION) if deployer_of(key, home) != release.deployer or not release.deployer}
    own = {key for key in unmarked if definitions.brings(release, key, home)}
    return bool(own) and not own.isdisjoint(definitions.for_releases(home, releases(home)))


def _keys(home: Home) -> Iterator[Item]:
    """The tasks for Secrets in Git that are encrypted, with SOPS or as SealedSecrets."""
    on_talos = {ObjectMeta(secret).name for secret in home.on_talos.all("Secret")}
    sealed = [secret["metadata"] for secret in home.source.all("Secret") if SEALING_KEY in ObjectMeta(secret).labels]
    if sealed or any(value_at(kustomization, "spec.decryption.secretRef") for kustomization in home.source.all("Kustomization")):
        yield Item({"task": GITOPS_KEYS}, "the keys that decrypt the Secrets in Git; it runs again when K3s has a new one")
    controllers = (found for found in home.on_talos.all("Deployment") if component_of(found) == "sealed-secrets")
    elsewhere = {ObjectMeta(found).namespace for found in controllers} - {key["namespace"] for key in sealed}
    if elsewhere and any(key["name"] not in on_talos for key in sealed):
        question = f"Have you copied the keys of Sealed Secrets on Talos from {sealed[0]['namespace']} to {min(elsewhere)}, and restarted it?"
        yield Item({"task": "sealed-secrets-has-its-keys", "ask": question}, "it reads only the keys in its own namespace")


def _needs_ceph(home: Home) -> bool:
    return home.target is None and any(mount.way == REBIND and mount.apps for mount in home.mounts)


def _gets_default_ceph_classes(home: Home) -> bool:
    """Whether the plan installs Rook, and K3s has the default classes that `storage-carries-a-write` needs."""
    drivers = {str(found.get("provisioner")) for found in home.source.all("StorageClass") if is_default_class(found)}
    snapshots = home.source.all("VolumeSnapshotClass.snapshot.storage.k8s.io")
    has_snapshots = any(ObjectMeta(found).annotations.get("snapshot.storage.kubernetes.io/is-default-class") == "true" for found in snapshots)
    return bool(rook.for_talos(home).releases) and has_snapshots and any(driver.endswith(".csi.ceph.com") for driver in drivers)


def _storage(home: Home) -> Iterator[Item]:
    if _needs_ceph(home):
        question = (
            "Can Pods on Talos use volumes of your Ceph cluster, through ceph-csi or Rook, with the same StorageClass as on K3s? "
            "The next task needs that class as the default, and a default VolumeSnapshotClass for it."
        )
        if not _gets_default_ceph_classes(home):
            yield Item({"task": "ceph-works-on-talos", "ask": question})
        yield Item({"task": "storage-carries-a-write"}, "writes, takes a snapshot, restores it, and removes everything again")
    copies = any(proposal.method == "copy" for proposal in home.proposals.values())
    if copies or any(component.name in STORAGE for component in wanted(home)):
        yield Item({"task": "storage-keeps-a-write"}, "writes to a new volume of each storage, reads it, and removes everything again")
