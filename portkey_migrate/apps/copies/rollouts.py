"""The rollout strategy of a pinned copy.

The owner's next `kubectl apply` or `helm upgrade` removes the digest, which replaces the Pod although the manifest has not changed. With the default
strategy of Kubernetes, the old and the new Pod would both write to the volume.
"""

from portkey_migrate.apps.workloads.newer_builds import is_deployed_by_gitops
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import pod_spec
from portkey_migrate.core.model import AppInventory, Fields, Ref, matches, value_at
from portkey_migrate.core.model.changes import ObjectKey, annotation_path
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.workloads.images import has_data

_DEFAULT = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": "25%", "maxUnavailable": "25%"}}
_RECREATE = {"spec.strategy.type": "Recreate", annotation_path("portkey-migrate.io/replaces-default-strategy"): "true"}
_WITH_DATA = ("persistentVolumeClaim", "nfs", "hostPath")


def with_one_writer(content: Fields, original: Object, context: Context) -> Fields:
    """The content of a copy, with the strategy Recreate if the removal of its digests could give its volume two writers.

    A manifest that sets a strategy would overwrite it in the same request. GitOps gets its tags from the commit, which stops the old Pod first.
    """
    inventory = context.inventory
    if inventory is None or not has_data(inventory) or is_deployed_by_gitops(context):
        return content
    place = ObjectKey.of(original).ref("")
    has_one_pinned_pod = any(member.tagged_images and member.replicas == 1 for member in inventory.members if member.ref("") == place)
    if place.kind != "Deployment" or not has_one_pinned_pod or not _mounts_data(original) or value_at(original, "spec.strategy") != _DEFAULT:
        return content
    return {path: value for path, value in content.items() if not path.startswith("spec.strategy.")} | _RECREATE


def given_recreate(inventory: AppInventory, context: Context) -> list[Ref]:
    """The workloads of an app that still have that strategy on Talos."""
    workloads = (member.ref("target") for member in inventory.members if member.kind == "Deployment")
    return [ref for ref in workloads if matches(context.get(ref).object, _RECREATE)]


def _mounts_data(deployment: Object) -> bool:
    volumes = pod_spec("Deployment", deployment).get("volumes") or ()
    return any(source in volume for volume in volumes for source in _WITH_DATA)
