"""Reads what an app consists of on one cluster, in a form that the journal may store. `moves/comparison.py` compares two such states."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from http import HTTPStatus
from itertools import product

from portkey_migrate.apps.local_time.copies import in_local_time
from portkey_migrate.apps.pods.folder_mounts import mounts_of_claims
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.local_images import with_own_template
from portkey_migrate.core.cluster.workloads import (
    BUILT_IN,
    REPLICAS,
    STOPPED_LABEL,
    claims_of_pods,
    containers_of,
    is_on,
    pod_spec,
    pod_template_labels,
)
from portkey_migrate.core.errors import NotServed, Unreachable
from portkey_migrate.core.hints import Fix, back_to_planned
from portkey_migrate.core.model import CLUSTERS, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, Details, block, ok
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.deployers import INSTANCE
from portkey_migrate.inspection.assignment.external import written_destinations
from portkey_migrate.inspection.assignment.objects import CLAIM, Object, ObjectMeta, short_kind
from portkey_migrate.inspection.assignment.references import needs_of_pods
from portkey_migrate.inspection.network.network_policies import applies_to, digest_of_rules, is_other_policy, rules_of
from portkey_migrate.inspection.nodes.on_talos import with_node_names
from portkey_migrate.inspection.objects.object_rules import digest_of

SETTINGS, VALUES = ("Secret", "ConfigMap"), ("data", "binaryData")
#: The kinds, without their group, with which an ingress controller decides whom it admits.
OF_ROUTES = ("Middleware", "MiddlewareTCP", "TLSOption")
IMAGE = "image"  # in place of a kind: `image/NAMESPACE/MEMBER/CONTAINER`


@dataclass(frozen=True)
class RecordedStates(Details):
    states: Mapping[str, Mapping[str, str]]  # by side, what `AppOnCluster.state` has returned
    unread: Sequence[str] = ()
    needs_no_start: bool = False  # the app has no workload, so Talos serves it already


def digest_of_values(setting: Object | None) -> str:
    """Of a Secret, whose values are HMACs here, or of a ConfigMap."""
    return digest_of([setting.get(part) or {} for part in VALUES]) if setting is not None else ""


@dataclass
class AppOnCluster:
    context: Context
    side: str
    unread: set[str] = field(default_factory=set)  # the kinds that our role may not list

    def __post_init__(self) -> None:
        self.inventory = inventory_of(self.context)
        self._members = {ObjectKey(member.kind, member.namespace, member.name): member for member in self.inventory.members}
        workloads = self.objects(*sorted({*BUILT_IN, *(key.kind for key in self._members)}))
        self.own = {key: with_own_template(found) for key, found in workloads.items() if key in self._members}
        self.others = {key: found for key, found in workloads.items() if key not in self.own and not found["metadata"].get("ownerReferences")}

    def objects(self, *kinds: str) -> dict[ObjectKey, Object]:
        """The objects in the namespaces of the app's workloads. If it has none, in those of its routes and Services."""
        out: dict[ObjectKey, Object] = {}
        for kind, namespace in product(kinds, self.inventory.namespaces or self.inventory.route_namespaces):
            if kind in self.unread:
                continue
            try:
                out |= {ObjectKey(kind, namespace, ObjectMeta(found).name): found for found in self.context.list(self.side, kind, namespace)}
            except NotServed:
                continue
            except Unreachable as error:
                if error.status != HTTPStatus.FORBIDDEN:
                    raise
                self.unread.add(kind)
        return out

    def used_by(self, workloads: Mapping[ObjectKey, Object], *kinds: str) -> set[ObjectKey]:
        """The objects of these kinds that the workloads name. A stopped member counts with the replicas that it had on K3s."""
        used: set[ObjectKey] = set()
        for key, found in workloads.items():
            replicas = max(value_at(found, REPLICAS) or 0, self._members[key].replicas if key in self._members else 0)
            claims = ((CLAIM, claim) for of_pod in claims_of_pods(key.kind, found, replicas) for claim in of_pod)
            used |= {ObjectKey(kind, key.namespace, name) for kind, name in (*needs_of_pods(pod_spec(key.kind, found)), *claims) if name}
        return {key for key in used if key.kind in kinds}

    def new_claims(self) -> set[str]:
        """The claims that the app mounts and did not have when it was prepared. No step moves their data."""
        inventory = self.inventory
        known = {*inventory.owned, *inventory.shared, *(f"{CLAIM}/{volume.namespace}/{volume.claim}" for volume in inventory.volumes)}
        return {*map(str, self.used_by(self.own, CLAIM))} - known

    def state(self, named: Collection[ObjectKey]) -> dict[str, str]:
        """By `KIND/namespace/name`, a text that changes with the object. `named`: objects that count although no workload here names them."""
        wanted = {*named, *self.used_by(self.own, CLAIM, *SETTINGS)}
        reused = {ObjectKey(CLAIM, volume.namespace, volume.claim) for volume in self.inventory.reused}
        state = dict(self._workloads())
        for key, found in self.objects("NetworkPolicy", *sorted({key.kind for key in wanted} - {IMAGE, *BUILT_IN})).items():
            if key.kind == "NetworkPolicy" and not key.name.startswith("pm-"):
                labels = (pod_template_labels(own.kind, workload) for own, workload in self.own.items() if own.namespace == key.namespace)
                wanted |= {key for of_pods in labels if applies_to(found, of_pods)}
            if key in wanted and key.kind == CLAIM:
                state[key] = digest_of([value_at(found, "spec.resources.requests"), key in reused and value_at(found, "spec.volumeName")])
            elif key in wanted and key.kind == "Service":
                state[key] = self._destinations(found)
            elif key in wanted:
                state[key] = digest_of_values(found) if key.kind in SETTINGS else digest_of_rules(found)
        return {str(key): text for key, text in state.items()}

    def _destinations(self, service: Object) -> str:
        slices = self.objects("EndpointSlice").values()
        if "EndpointSlice" in self.unread:
            self.unread.add("Service")
        return digest_of(written_destinations(service, slices))

    def fields_of(self, key: ObjectKey) -> dict[str, object]:
        """The values that `state` covers in an object, by the names that a warning gives them."""
        if key in self.own:
            return self._fields_of_workload(key)
        found = self.objects(key.kind)[key]
        if key.kind in SETTINGS:
            values = {**(found.get("data") or {}), **(found.get("binaryData") or {})}
            return {f"key {name}": value for name, value in values.items()}
        return {"size": value_at(found, "spec.resources.requests")} if key.kind == CLAIM else rules_of(found)

    def _fields_of_workload(self, key: ObjectKey) -> dict[str, object]:
        pods = self._pods_as_on_talos(key)
        fields = {name: value for name, value in pods.items() if name not in ("containers", "initContainers")}
        fields["containers"] = [container["name"] for container in containers_of(pods)]
        for container in containers_of(pods):
            fields |= {f"{name} of container {container['name']}": value for name, value in _fields_of_container(container).items()}
        nodes = {**(pods.get("nodeSelector") or {}), STOPPED_LABEL: ""}
        return {**fields, "nodeSelector": nodes, "schedule": value_at(self.own[key], "spec.schedule")}

    def _pods_as_on_talos(self, key: ObjectKey) -> Object:
        """The spec of a workload's Pods, with what a move changes on purpose."""
        workload = in_local_time(key, self.own[key], self.inventory)
        if self.side == "target" or key.kind not in BUILT_IN:
            return pod_spec(key.kind, workload)
        workload = with_node_names(self.context, key.kind, workload)
        mounts = mounts_of_claims(key.kind, workload, key.namespace, self.inventory)
        return {**pod_spec(key.kind, workload), **{path.rpartition(".")[2]: value for path, value in mounts.items()}}

    def _workloads(self) -> Iterator[tuple[ObjectKey, str]]:
        """Without what a move, a restart or an autoscaler changes. Other workloads count if they have a claim or the release of the app."""
        for key, found in self.own.items():
            pods = pod_spec(key.kind, found)
            containers = containers_of(pods) or [{"name": key.kind, "image": value_at(found, "spec.imageName") or value_at(found, "spec.image")}]
            for container in containers:
                yield ObjectKey(IMAGE, key.namespace, f"{self._members[key].label}/{container['name']}"), str(container.get("image") or "")
            if key.kind in BUILT_IN:
                nodes = {**(pods.get("nodeSelector") or {}), STOPPED_LABEL: ""}
                rest = {**pods, "nodeSelector": nodes, "initContainers": [], "containers": [{**container, "image": ""} for container in containers]}
                yield key, digest_of([rest, value_at(found, "spec.schedule")])
        releases = {ObjectMeta(found).labels.get(INSTANCE) for found in self.own.values()} - {None}
        for key, found in self.others.items():
            claims = sorted(claim.name for claim in self.used_by({key: found}, CLAIM) if "/".join(claim[1:]) in self.inventory.own_claims)
            if (claims and is_on(found)) or ObjectMeta(found).labels.get(INSTANCE) in releases:
                yield key, f"mounts claim {listed(claims)}" if claims else "belongs to the release of the app"


@check(real_case="test_days_later.py::test_apps_return_as_they_are_now", when="moving", sources="facts/kubernetes#copied-objects")
def both_sides_are_recorded(context: Context) -> CheckResult:
    """Both clusters mount the PVCs that the move fills. The journal records the app on each, so that a rollback knows what has changed."""
    inventory, (source, target) = inventory_of(context), (AppOnCluster(context, side) for side in CLUSTERS)
    filled = {ObjectKey(CLAIM, volume.namespace, volume.claim) for volume in inventory.volumes}
    mounted = source.used_by({key: found for key, found in source.own.items() if key in target.own}, CLAIM)
    again = Fix("prepare the app again", back_to_planned(context.subject))
    if new := sorted(source.new_claims()):
        return block(f"{listed(new)} appeared on K3s after the app was prepared, and its data would not move", again, cluster="source")
    if unused := sorted(key.name for key in (mounted & filled) - target.used_by(target.own, CLAIM)):
        fix = Fix(f"mount it there, or {again.text}", again.to_copy)
        return block(f"the app on Talos does not mount PVC {listed(unused)}, so it would start without the data from K3s", fix, cluster="target")
    keys = {*map(ObjectKey.parse, (*inventory.owned, *inventory.shared, *(f"Secret/{name}" for name in inventory.secrets)))}
    # What Talos gets later, such as the Secret for its own backups, differs on purpose. So do the records of Helm.
    kinds = {key.kind for key in keys if key.kind in SETTINGS or short_kind(key) in OF_ROUTES or is_other_policy(key.kind)}
    on_talos = target.objects(*sorted(kinds))
    named = [key for key, found in on_talos.items() if key in keys and ObjectMeta(found).labels.get("owner") != "helm"]
    named += [ObjectKey(route.kind, route.namespace, route.name) for route in inventory.routes]
    named += [key for key, service in source.objects("Service").items() if key in keys and not value_at(service, "spec.selector")]
    states = {app.side: app.state(named) for app in (source, target)}
    details = RecordedStates(states, sorted(source.unread | target.unread), needs_no_start=not inventory.members)
    return ok("the app's objects are recorded for a rollback", cluster="both", details=details)


def _fields_of_container(container: Object) -> dict[str, object]:
    """The position of a variable counts only for `$(NAME)`, which expands if that name stands before it."""
    fields: dict[str, object] = {name: value for name, value in container.items() if name not in ("image", "env")}
    earlier: set[str] = set()
    for variable in container.get("env") or ():
        expanded = {name for name in earlier if f"$({name})" in variable.get("value", "")}
        fields[f"environment variable {variable['name']}"] = (variable, expanded)
        earlier.add(variable["name"])
    return fields
