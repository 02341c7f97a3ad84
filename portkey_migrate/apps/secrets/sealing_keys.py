"""The keys of Sealed Secrets. Its controller adds one every 30 days, and reads others only at its start.

See facts/certificates-and-secrets#secrets-in-git.
"""

from collections.abc import Iterator, Sequence

from portkey_migrate.apps.patch_commands import kubectl_lines
from portkey_migrate.apps.workloads.restarts import Restart
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import containers_of, pod_spec
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import Change, Fields, Observation, Ref, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, ok
from portkey_migrate.core.titles import Title
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta
from portkey_migrate.inspection.assignment.platform_parts import product_of_image
from portkey_migrate.inspection.objects.writers import SEALING_KEY

_USUAL_CONTROLLER = Ref("target", "Deployment", "kube-system", "sealed-secrets-controller")


def sealing_keys(context: Context, side: str) -> list[Object]:
    return [secret for secret in context.list(side, "Secret") if SEALING_KEY in ObjectMeta(secret).labels]


def controller_on_talos(context: Context) -> Ref | None:
    for deployment in context.list("target", "Deployment"):
        if any(product_of_image(container["image"]) == "sealed-secrets" for container in containers_of(pod_spec("Deployment", deployment))):
            return ObjectKey.of(deployment).ref("target")
    return None


def unread_keys(context: Context) -> list[str]:
    """The names of the keys of K3s that Talos has got after its controller has started. Both times are from the clock of Talos."""
    names = {ObjectMeta(key).name for key in sealing_keys(context, "source")}
    controller = controller_on_talos(context) if names else None
    if controller is None:
        return []
    pods = (pod for pod in context.pods(controller) if "deletionTimestamp" not in pod["metadata"])
    statuses = (status for pod in pods for status in value_at(pod, "status.containerStatuses") or ())
    starts = [start for status in statuses if (start := value_at(status, "state.running.startedAt"))]
    copies = (key["metadata"] for key in sealing_keys(context, "target") if ObjectMeta(key).name in names)
    return [copy["name"] for copy in copies if copy["namespace"] == controller.namespace and starts and copy["creationTimestamp"] > min(starts)]


def restart_commands(context: Context) -> Iterator[Fix]:
    if (controller := controller_on_talos(context)) is not None:
        yield from kubectl_lines(context, "target", ["-n", controller.namespace, "rollout", "restart"], [f"deployment/{controller.name}"])


class ReadSealingKeys(Restart):
    """Restarts Sealed Secrets on the target, if it runs without a key that was copied."""

    kind = "read-sealing-keys"
    title = Title("Copy Secrets and ConfigMaps", undo="Delete the copies")

    def ref(self, context: Context) -> Ref:
        return controller_on_talos(context) or _USUAL_CONTROLLER

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        return [("patch", _USUAL_CONTROLLER), ("list", Ref("target", "Pod", "", "")), ("list", Ref("target", "Secret", "", ""))]

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return super().desired(observed, context) if observed.object is None or unread_keys(context) else {}

    def verify(self, change: Change, context: Context) -> CheckResult:
        deployment = context.get(change.ref).object
        return ok("no controller needs a restart") if change.is_noop or deployment is None else self.rollout(change.ref, deployment, context)
