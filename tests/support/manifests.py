"""Short ways to write the objects of a cluster, and plans for them."""

from portkey_migrate.core.model import App, Cluster, Plan
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import group_and_kind
from portkey_migrate.core.model.trials import RUN
from portkey_migrate.inspection.assignment.assignment import assign, propose
from portkey_migrate.inspection.assignment.objects import ClusterObjects


def manifest(text, spec=None, *, labels=None, annotations=None, owner=None, **fields):
    """`text`: KIND/namespace/name."""
    key = ObjectKey.parse(text)
    group, kind = group_and_kind(key.kind)
    metadata = {"name": key.name, "namespace": key.namespace, "labels": dict(labels or {}), "annotations": dict(annotations or {})}
    if owner:
        metadata["ownerReferences"] = [{"apiVersion": owner["apiVersion"], "kind": owner["kind"], "name": owner["metadata"]["name"]}]
    return {"apiVersion": f"{group}/v1".lstrip("/"), "kind": kind, "metadata": metadata, "spec": spec or {}, **fields}


def workload(text, *, image="", claims=(), secrets=(), env=(), pods=None, spec=None, **metadata):
    """Its Pods have the label `app` with its name."""
    kind, _, name = ObjectKey.parse(text)
    container = {
        "name": "main",
        "image": image or f"registry.example/{name}:1",
        "envFrom": [{"secretRef": {"name": secret}} for secret in secrets],
        "env": [{"name": f"VALUE_{number}", "value": value} for number, value in enumerate(env)],
    }
    volumes = [{"name": claim, "persistentVolumeClaim": {"claimName": claim}} for claim in claims]
    template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container], "volumes": volumes, **(pods or {})}}
    body = {"jobTemplate": {"spec": {"template": template}}} if kind == "CronJob" else template["spec"] if kind == "Pod" else {"template": template}
    return manifest(text, body | (spec or {}), **metadata)


def operator(namespace, group, name="tea-operator", **settings):
    """A Deployment with an account that may change the objects of an API group in all namespaces."""
    subjects = [{"kind": "ServiceAccount", "namespace": namespace, "name": name}]
    return [
        workload(f"Deployment/{namespace}/{name}", pods={"serviceAccountName": name}, **settings),
        manifest(f"ServiceAccount/{namespace}/{name}"),
        manifest(f"ClusterRole//{name}", rules=[{"apiGroups": [group], "resources": ["*"], "verbs": ["*"]}]),
        manifest(f"ClusterRoleBinding//{name}", roleRef={"kind": "ClusterRole", "name": name}, subjects=subjects),
    ]


def service(namespace, name, **spec):
    return manifest(f"Service/{namespace}/{name}", {"selector": {"app": name}, "ports": [{"port": 80}], **spec})


def ingress(namespace, name, backend="", **metadata):
    path = {"path": "/", "backend": {"service": {"name": backend or name, "port": {"number": 80}}}}
    return manifest(f"Ingress/{namespace}/{name}", {"rules": [{"host": f"{name}.example", "http": {"paths": [path]}}]}, **metadata)


def website(namespace, name, **settings):
    return [workload(f"Deployment/{namespace}/{name}", **settings), service(namespace, name), ingress(namespace, name)]


def claim(namespace, name, **volume):
    """A claim and its volume."""
    reference = {"claimRef": {"namespace": namespace, "name": name}, **(volume or {"local": {"path": f"/data/{name}"}})}
    return [
        manifest(f"PersistentVolumeClaim/{namespace}/{name}", {"volumeName": f"{namespace}-{name}"}, status={"phase": "Bound"}),
        manifest(f"PersistentVolume//{namespace}-{name}", reference),
    ]


def managed_by(manager, found):
    """The same object, as this program has created it."""
    return {**found, "metadata": {**found["metadata"], "managedFields": [{"manager": manager}]}}


def of_release(namespace, name):
    return {"annotations": {"meta.helm.sh/release-name": name, "meta.helm.sh/release-namespace": namespace}}


def of_kustomization(name):
    return {"labels": {"kustomize.toolkit.fluxcd.io/name": name, "kustomize.toolkit.fluxcd.io/namespace": "flux-system"}}


def plan(apps, *, gitops="none", leave_behind=None):
    """`apps`: the fields of each app, by its name."""
    entries = {
        name: App(**{"name": name, "method": "copy", "members": (), "outage": 0, "soak": 0, "trial": RUN, **fields}) for name, fields in apps.items()
    }
    return Plan(
        name="home",
        timezone="UTC",
        source=Cluster("k3s", products={"gitops": gitops}),
        target=Cluster("talos"),
        nodes={},
        apps=entries,
        tasks={},
        phases=(),
        at_once={},
        hash="",
        home="",
        leave_behind=leave_behind or {},
    )


def proposed(manifests):
    return propose(ClusterObjects.from_manifests(manifests))


def assigned(manifests, apps, recorded=None, **settings):
    return assign(ClusterObjects.from_manifests(manifests), plan(apps, **settings), recorded)


def workloads_by_app(assignment):
    return {name: [key.name for key in app.workloads] for name, app in assignment.apps.items()}


def place_of(assignment, text):
    place = assignment.places[ObjectKey.parse(text)]
    return (place.assignment, *place.apps)
