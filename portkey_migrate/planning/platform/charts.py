"""The charts of a plan, and the commands that install them. Only what Talos needs in another form than K3s comes from a chart."""

from collections.abc import Iterator
from itertools import chain
from typing import Any

from portkey_migrate.core.model import Task, value_at
from portkey_migrate.core.model.known_products import ROWS, Product
from portkey_migrate.core.model.tasks import Commands
from portkey_migrate.core.model.versions import numbers
from portkey_migrate.core.plan.commands import with_overrides
from portkey_migrate.inspection.assignment.platform_parts import main_image
from portkey_migrate.inspection.workloads.pod_security import needs_privileged
from portkey_migrate.planning.home import Home, gives_addresses, once_per_home
from portkey_migrate.planning.platform import platform_services, rook
from portkey_migrate.planning.platform.overrides import overrides_of
from portkey_migrate.planning.platform.releases import Release, deployer_of, releases_of
from portkey_migrate.systems.kube.helm_values import is_encrypted

KUBECTL = ("kubectl", "--context", "{target}")
#: Cilium comes with the bootstrap, and Rook has rules of its own.
_PRODUCTS = tuple(product for product in ROWS if product.by_chart and product.name not in ("cilium", "rook"))


def wanted(home: Home) -> list[Product]:
    """The products that Talos lacks, in the order of their installation."""
    names = set(home.missing)
    if home.target is None:
        names |= {one.name for one in _PRODUCTS if home.products[1].volumes in one.words or one.name in home.charts} | {"metrics-server"}
    if home.converts_machines or gives_addresses(home.on_talos):
        names.discard("metallb")  # Cilium, or what Talos has already, gives the addresses
    else:
        names.add("metallb")
    return [product for product in _PRODUCTS if product.name in names]


@once_per_home
def releases(home: Home) -> list[Release]:
    """What the plan installs, in order. One chart can bring several products."""
    found: dict[tuple[str, str], Release] = {}
    for product in wanted(home):
        for release in releases_of(product, home):
            found.setdefault((release.namespace, release.name), release)
    return [*found.values(), *rook.for_talos(home).releases]


def privileged_namespaces(home: Home) -> list[str]:
    """The namespaces in which the Pods of these charts use their node."""
    names = [release.namespace for release in releases(home) if release.component.privileged]
    for release in releases(home):
        names += [key.namespace for key in release.workloads if any(needs_privileged(pods.spec) for pods in home.assignment.pods_of(key))]
    return list(dict.fromkeys(names))


def planned_tasks(home: Home) -> list[Task]:
    """The tasks that install the charts, as a plan will have them. An open decision is left out of the overrides."""
    planned = []
    for release in releases(home):
        overrides = {path: override.value for path, override in overrides_of(release, home).items() if not isinstance(override.value, dict)}
        run = with_overrides((tuple(_helm(release)),), overrides)
        planned.append(Task(f"install-{release.component.name}", "run", commands=Commands(run)))
    return planned


def installation(release: Release, home: Home) -> dict[str, Any]:
    """The keys of the task that installs a release."""
    in_namespace = [*KUBECTL, f"--namespace={release.namespace}"]
    run: list[Any] = _helm(release)
    deployments = [f"deployment/{key.name}" for key in release.workloads if (key.kind, key.namespace) == ("Deployment", release.namespace)]
    clusters = [key for key in home.assignment.index.of_kind(rook.CLUSTER) if release.deployer and deployer_of(key, home) == release.deployer]
    # `done` must not succeed because of another component in the namespace: the installation would be skipped.
    if release.component.name == "metallb":
        run = [[*run, "--wait"], [*KUBECTL, "apply", "--server-side", "--filename", "{plan}/talos/addresses.yaml"]]
        done = [*in_namespace, "get", "ipaddresspool/home", "l2advertisement/home"]
    elif clusters:
        connected = ["--for=jsonpath={.status.phase}=Connected", f"cephcluster/{clusters[0].name}"]
        done = [*KUBECTL, f"--namespace={clusters[0].namespace}", "wait", *connected, "--timeout=5s"]
    elif release.deployer is not None and deployments:
        done = [*in_namespace, "wait", "--for=condition=Available", *deployments, "--timeout=5s"]
    elif release.deployer is None and release.namespace.removesuffix("-system") == release.name.removesuffix("-system"):
        done = [*in_namespace, "wait", "--for=condition=Available", "deployment", "--all", "--timeout=5s"]
    else:
        # Helm would wait for the address of a private Service, whose controller comes later.
        run += [] if platform_services.has_private_service(release, home) else ["--wait"]
        done = ["helm", "history", release.name, "--namespace", release.namespace, "--kube-context", "{target}"]
    overrides = overrides_of(release, home)
    return {"run": run, **({"overrides": overrides} if overrides else {}), "done": done}


def _helm(release: Release) -> list[str]:
    if release.folder:
        chart = [f"{{repo}}/{release.folder}", "--dependency-update"]
    elif release.repository.startswith("oci://"):
        chart = [f"{release.repository.rstrip('/')}/{release.chart}", "--version", release.published_version]
    else:
        chart = [release.chart, "--repo", release.repository, "--version", release.published_version]
    layers = [*(f"{{repo}}/{file}" for file in release.files), *([f"k3s:{release.origin}"] if release.origin else [])]
    options = ["--namespace", release.namespace, "--create-namespace"]
    options += [*("--values", layer) for layer in layers]
    if release.folder or (release.origin is not None and release.origin.kind == "Application"):
        options.append("--take-ownership")  # an earlier task can copy an object of the chart, and Argo CD marks none for Helm
    return ["helm", "upgrade", "--install", release.name, *chart, *options, "--kube-context", "{target}"]


def comment(release: Release) -> str:
    notes = [release.component.why]
    if release.workloads and release.program not in ("", release.running):
        notes.append(f"this chart runs {release.program}, because no chart with {release.running or 'the version'} of K3s is known")
    return "; ".join(filter(None, notes))


def doubts(home: Home) -> Iterator[str]:
    """What these charts do not get of K3s, with the consequence."""
    found = releases(home)
    yield from filter(None, map(_version_doubt, found))
    if defaults := [release.name for release in found if not release.has_values_of_k3s and _is_of_the_owner(release, home)]:
        yield (
            f"The Helm values of {', '.join(defaults)} were not found, so Talos gets the defaults. Add your settings to the task as `overrides`. "
            "If a chart in Git has them, run `migrate init --replan --repo PATH`."
        )
    if obstacle := rook.for_talos(home).obstacle:
        yield f"The plan does not install Rook, because {obstacle}. Install it yourself, without any pool, file system or object store."
    for release in found:
        if release.deployer is not None and value_at(home.source.cluster.get(release.deployer), "spec.postRenderers"):
            yield f"{release.name} is installed without the postRenderers of its HelmRelease."
        for file in (file for file in release.files if is_encrypted(home.values_in_git(file) or {})):
            yield f"{file} is encrypted. {release.name} gets it through your `sops`, which needs your key on this computer."


def _version_doubt(release: Release) -> str:
    """Names an older program or another major version. Any other change is only in the comment of its task."""
    on_k3s, on_talos = numbers(release.running), numbers(release.program)
    if not (on_k3s and on_talos) or (on_talos >= on_k3s and on_talos[0] == on_k3s[0]):
        return ""
    return (
        f"{release.name} is {'downgraded' if on_talos < on_k3s else 'upgraded'} from {release.running} to {release.program}, because `migrate` knows "
        f"no chart with {release.running}. If there is one, put its version into the task instead of {release.version}."
    )


def _is_of_the_owner(release: Release, home: Home) -> bool:
    """Whether the owner has installed a component, and not K3s."""
    templates = chain.from_iterable(map(home.assignment.pods_of, release.workloads))
    return any("rancher/" not in main_image(pods) for pods in templates)
