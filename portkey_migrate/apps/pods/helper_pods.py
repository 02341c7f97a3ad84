"""Pods that `migrate` runs for a short time in the namespace of an app, for example to copy a volume. They pass its fence."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import count
from typing import Any, Literal, NamedTuple, cast

from portkey_migrate.apps.earlier_releases.quota_scope import scope_earlier_fence
from portkey_migrate.core.cluster.context import Context, is_finished
from portkey_migrate.core.cluster.names import FENCE, MADE_BY_FIELD, is_copy_pod
from portkey_migrate.core.cluster.own_pods import OF_A_HELPER, QUOTA_IS_NEW, with_demanded_resources, with_requests, without_refused_resources
from portkey_migrate.core.cluster.workloads import STOPPED_LABEL, claims_of_pods, pod_spec
from portkey_migrate.core.errors import Conflict, SendRefused, Unreachable
from portkey_migrate.core.model import CLUSTERS, AppInventory, Change, Fields, Observation, Ref, Side, flatten, value_at
from portkey_migrate.core.ports import Clock, System
from portkey_migrate.inspection.nodes.node_liveness import claims_of, nodes_of
from portkey_migrate.inspection.nodes.on_talos import with_node_names
from portkey_migrate.inspection.workloads.pod_problems import why_it_waits
lazy from portkey_migrate.systems.kube.api import Kube
lazy from portkey_migrate.systems.kube.container_log import LogRecords

COPY_PORT = 8474  # on which the receiver of a copy listens
EXPORT_LABEL = "portkey-migrate.io/export"  # of the Pods of restic


PATIENCE = 60.0  # seconds in which a Pod has to begin
PAUSE = 0.5  # seconds between two looks
DEADLINE = 365 * 24 * 3600  # seconds; it only has to exist, and must not end a long copy
_SIGNALS = 128  # an exit status above it names a signal
OWNERS = "metadata.ownerReferences"
_CONTAINERS = "spec.containers"
_NOBODY = 65534  # `initdb` needs a user with a name, and this one has a name in every image
_LAST_LINES = 20  # a result can be followed by warnings


class HelperPods:
    def __init__(self, systems: Mapping[str, System], clock: Clock) -> None:
        self.systems, self.clock = systems, clock

    def list(self, kind: str, namespace: str = "") -> tuple[Sequence[Mapping[str, Any]], str]:
        return (), ""

    def watch(self, kind: str, namespace: str, since: str, timeout: float) -> None:
        self.clock.sleep(min(timeout, PAUSE))

    def kube(self, side: str) -> Kube:
        return cast("Kube", self.systems[side])

    def output(self, pod: Ref, container: str, *, lines: int = _LAST_LINES) -> LogRecords:
        """The last JSON objects that a Pod has printed, whole and not masked, or why they cannot be read."""
        return self.kube(pod.system).log_records(namespace=pod.namespace, pod=pod.name, container=container, lines=lines)

    def for_display(self, pod: Ref, text: str) -> str:
        """A text from the output of a Pod, in one line and without secrets. Nothing may be decided by the result."""
        answer = self.kube(pod.system).for_display(namespace=pod.namespace, lines=text.splitlines())
        return " ".join(answer["lines"]) or f"its message is not shown: {answer['problem']}"

    def wait_for[T](self, look: Callable[[], T], problem: str, pod: Ref | None = None) -> T:
        """Repeats `look` until it returns something. `pod`: the one that has to start for that."""
        began = self.clock.monotonic()
        while not (found := look()):
            passed = self.clock.monotonic() - began
            if passed > PATIENCE:
                what = f"{problem} after {PATIENCE:.0f} s"
                raise SendRefused(0, "Pending", f"{what}: {why_it_waits(self.systems[pod.system], pod)}", limit=1000) if pod else Unreachable(what)
            self.clock.sleep(min(max(passed / 20, PAUSE / 5), PAUSE))
        return found

    def refuse_other_users(self, own: Ref, claim: str) -> None:
        """No other Pod may use a claim. The Pod of a copy can read it, or name it for the choice of its node."""
        for pod in self.systems[own.system].list("Pod", own.namespace)[0]:
            claims = _written_claims(pod) if is_copy_pod(pod) else claims_of(pod)
            if pod["metadata"]["name"] != own.name and not is_finished(pod) and claim in claims:
                raise SendRefused(0, "VolumeInUse", f"Pod {pod['metadata']['name']} on {CLUSTERS[own.system]} uses PVC {claim}")

    def let_helpers_pass(self, pod: Ref, token: str) -> None:
        """The namespace fence of an earlier release would refuse a helper Pod."""
        scope_earlier_fence(self.systems, pod, token)

    def start(self, ref: Ref, content: Fields, token: str) -> None:
        """Creates a Pod. Its annotation `made-by` lets it pass the policy of a fence, and its deadline the quota.

        It has requests. It gets limits if the namespace refuses it without them, and the defaults of a LimitRange that refuses ours.
        """
        for claim in claims_of({"spec": {"volumes": content.get("spec.volumes")}}):
            if is_for_one_pod(self.systems[ref.system].read(Ref(ref.system, "PersistentVolumeClaim", ref.namespace, claim)).object):
                self.refuse_other_users(ref, claim)  # it would wait, and get the claim at the next restart of the app
        # It can start in a downtime, and the default for an image with `:latest` would ask the registry.
        unpulled = [{"imagePullPolicy": "IfNotPresent", **container} for container in content[_CONTAINERS]]
        content = {**content, "spec.activeDeadlineSeconds": DEADLINE, _CONTAINERS: with_requests(unpulled)}
        has_own_resources = True
        self.let_helpers_pass(ref, part(token, "scope"))
        until = self.clock.monotonic() + PATIENCE
        for attempt in count():
            try:
                self.create(ref, content, f"{token}.{attempt}" if attempt else token)
            except SendRefused as error:
                if has_own_resources and (containers := without_refused_resources(content[_CONTAINERS], str(error))):
                    content, has_own_resources = {**content, _CONTAINERS: containers}, False
                    continue
                if containers := with_demanded_resources(content[_CONTAINERS], str(error), OF_A_HELPER):
                    content = {**content, _CONTAINERS: containers}
                    continue
                if not any(text in str(error) for text in (f"exceeded quota: {FENCE},", QUOTA_IS_NEW)) or self.clock.monotonic() > until:
                    raise
                self.clock.sleep(PAUSE / 5)  # the API server has not seen the new scope or the new status yet
            else:
                return

    def create(self, ref: Ref, content: Fields, token: str) -> None:
        self.systems[ref.system].send(Change(ref, None, content), Observation(None), token)

    def delete(self, ref: Ref, token: str) -> None:
        seen = self.systems[ref.system].read(ref)
        if seen.object is not None and not seen.deleting:
            with suppress(Conflict):  # it has ended by itself
                self.systems[ref.system].send(Change(ref, {}, None), seen, token)


def is_for_one_pod(claim: Mapping[str, Any] | None) -> bool:
    return "ReadWriteOncePod" in (value_at(claim, "spec.accessModes") or ())


def _written_claims(pod: Mapping[str, Any]) -> set[str]:
    written = {mount["name"] for container in pod["spec"]["containers"] for mount in container.get("volumeMounts") or () if not mount.get("readOnly")}
    return claims_of({"spec": {"volumes": [volume for volume in pod["spec"].get("volumes") or () if volume["name"] in written]}})


class PodFailure(NamedTuple):
    text: str  # the rest of a sentence: `was evicted: …`. "": the Pod has not failed
    cause: Literal["", "memory", "program"] = ""  # what a new Pod would fail of, too


def failure_of_pod(pod: Mapping[str, Any] | None) -> PodFailure:
    """What Kubernetes says about a Pod that has failed."""
    states = (value_at(status, "state.terminated") or {} for status in value_at(pod, "status.containerStatuses") or ())
    ended: Mapping[str, Any] = next((state for state in states if state.get("exitCode")), {})
    message = " ".join(str(value_at(pod, "status.message") or "").split())
    if ended.get("reason") == "OOMKilled":
        limits = (value_at(container, "resources.limits.memory") for container in value_at(pod, "spec.containers") or ())
        limit = next(filter(None, limits), "")
        return PodFailure(f"ran out of memory ({f'its limit is {limit}' if limit else 'its node has too little'})", "memory")
    if message:
        return PodFailure(f"{'was evicted' if value_at(pod, 'status.reason') == 'Evicted' else 'was terminated by its node'}: {message}")
    if ended.get("reason") in ("StartError", "ContainerCannotRun"):
        return PodFailure(f"cannot start its container: {' '.join(str(ended.get('message') or ended['reason']).split())}", "program")
    if ended:
        code = int(ended["exitCode"])
        return PodFailure(f"was killed by signal {code - _SIGNALS}") if code > _SIGNALS else PodFailure(f"has crashed with status {code}", "program")
    return PodFailure("has failed, and no reason is given" if value_at(pod, "status.phase") == "Failed" else "")


def part(token: str, name: object) -> str:
    """The token of one call of a step: `3.12#1` becomes `3.12:open#1`."""
    step, _, attempt = token.partition("#")
    return f"{step}:{name}#{attempt}"


# ---- on which nodes a helper can reach a volume ----
# Each function returns fields of the Pod's `spec`, and perhaps its `owners`; {} means any node.

Place = dict[str, Any]


def placed(spec: Mapping[str, Any], place: Mapping[str, Any]) -> Fields:
    """The fields of a helper. It is never restarted: its end is seen at once, and no program of it can return after the app has started."""
    # With links, a Service named mysql would set MYSQL_PORT.
    usual = {"restartPolicy": "Never", "terminationGracePeriodSeconds": 1, "automountServiceAccountToken": False, "enableServiceLinks": False}
    whole = {**usual, **spec, **place, **({"volumes": [*spec["volumes"], *place["volumes"]]} if "volumes" in place else {})}
    owners = whole.pop("owners", None)
    return {**flatten(whole, "spec"), **({OWNERS: owners} if owners else {})}


def trial(container: Mapping[str, Any], volume: Mapping[str, Any], folder: str) -> Fields:
    """The fields of a helper that tries something in a volume of its own. It passes the Pod Security profile `restricted`."""
    user = {"runAsNonRoot": True, "runAsUser": _NOBODY, "runAsGroup": _NOBODY, "seccompProfile": {"type": "RuntimeDefault"}}
    rights = {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}
    container = {**container, "securityContext": rights, "volumeMounts": [{"name": volume["name"], "mountPath": folder}]}
    return placed({"terminationGracePeriodSeconds": 0, "securityContext": user, "containers": [container], "volumes": [volume]}, {})


def node_of_app(context: Context, side: Side, namespace: str, claim: str) -> Place:
    """While the app runs, or else a Pod of a copy: its volume can be attached to one node only.

    If the app could restart on another node, its Pods own the helper. Kubernetes then deletes it with them, also while `migrate` does not run.
    """
    pods = [pod for pod in context.list(side, "Pod", namespace) if claim in claims_of(pod) and not is_finished(pod)]
    nodes, owners = nodes_of([pod for pod in pods if not is_copy_pod(pod)]) or nodes_of(pods), []
    users = [pod for pod in pods if nodes_of([pod]) and not value_at(pod, MADE_BY_FIELD)]
    if users and may_be_anywhere(context, namespace, claim, side):
        nodes = nodes_of([min(users, key=lambda pod: ("deletionTimestamp" in pod["metadata"], value_at(pod, "status.phase") != "Running"))])
        beside = (pod["metadata"] for pod in users if nodes_of([pod]) == nodes)
        owners = [{"apiVersion": "v1", "kind": "Pod", "name": metadata["name"], "uid": metadata["uid"]} for metadata in beside]
    if side == "source" and context.inventory is not None:
        nodes = nodes or [volume.node for volume in context.inventory.folders if (volume.namespace, volume.claim) == (namespace, claim)]
    return {**on_nodes(nodes), **({"owners": owners} if owners else {})} if nodes else {}


def on_nodes(nodes: Sequence[str]) -> Place:
    """One of these nodes, whatever its taints are."""
    terms = [{"matchFields": [{"key": "metadata.name", "operator": "In", "values": [node]}]} for node in nodes]  # a field takes only one value
    required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}}
    return {"affinity": {"nodeAffinity": required}, "tolerations": [{"operator": "Exists"}]}


def may_be_anywhere(context: Context, namespace: str, claim: str, side: Side = "source") -> bool:
    """Whether the volume can be attached to any node. Another one could be on one node without saying so, such as a hostPath."""
    found = context.get(Ref(side, "PersistentVolumeClaim", namespace, claim)).object
    volume = context.get(Ref(side, "PersistentVolume", "", str(value_at(found, "spec.volumeName")))).object
    return value_at(volume, "spec.csi") is not None


class AppPod(NamedTuple):
    """One Pod of a workload, as it will be on Talos."""

    spec: Mapping[str, Any]  # without the selector that stops a DaemonSet
    claims: Sequence[str]


def pods_of_app(context: Context, side: Side, namespace: str) -> Iterator[AppPod]:
    """The Pods of the app in one namespace. `side`: where their workloads are read."""
    inventory = context.inventory
    for member in inventory.members if inventory is not None else ():
        if member.namespace != namespace:
            continue
        workload = context.get(member.ref(side)).object
        spec = pod_spec(member.kind, with_node_names(context, member.kind, workload) if side == "source" else workload)
        selector = {label: value for label, value in (spec.get("nodeSelector") or {}).items() if label != STOPPED_LABEL}
        folders = claims_of({"spec": {"volumes": with_claims(spec.get("volumes") or (), namespace, inventory)}})
        for claims in claims_of_pods(member.kind, workload, member.replicas):
            yield AppPod({**spec, "nodeSelector": selector}, [*claims, *sorted(folders.difference(claims))])


def place_of_app(context: Context, side: Side, namespace: str, claim: str) -> Place:
    """A new volume is created on the node of the first Pod that uses it. All volumes of a Pod of the app have to be where that Pod can run.

    `side`: where the workload is read, which says on which nodes its Pods can run.
    """
    inventory = context.inventory
    pod = next((pod for pod in pods_of_app(context, side, namespace) if claim in pod.claims), None)
    if inventory is None or pod is None:
        return {}
    reused = {volume.claim for volume in inventory.reused if volume.namespace == namespace and not volume.disk}  # K3s may still use them
    affinity = value_at(pod.spec, "affinity.nodeAffinity")
    others = {f"other-{n}": other for n, other in enumerate(pod.claims) if other != claim and other not in reused}
    return {
        **{key: pod.spec[key] for key in ("nodeSelector", "tolerations") if pod.spec.get(key)},
        **({"affinity": {"nodeAffinity": affinity}} if affinity else {}),
        # Without a mount, they only take part in the choice of the node.
        "volumes": [{"name": name, "persistentVolumeClaim": {"claimName": other}} for name, other in others.items()],
    }


def with_claims(volumes: Sequence[Mapping[str, Any]], namespace: str, inventory: AppInventory | None) -> list[Mapping[str, Any]]:
    """The volumes of a Pod as it has them on Talos: with a claim in place of each folder of a K3s node that moves."""
    claims: dict[str, str] = {}
    for moved in inventory.folders if inventory is not None else ():
        if moved.namespace == namespace:
            claims |= dict.fromkeys((moved.folder, *moved.inner_folders), moved.claim)
    replaced = ((volume, claims.get(str(value_at(volume, "hostPath.path")).rstrip("/"))) for volume in volumes)
    return [{"name": volume["name"], "persistentVolumeClaim": {"claimName": claim}} if claim else volume for volume, claim in replaced]
