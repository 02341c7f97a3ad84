"""Scenarios in which the data of an app could get a second writer."""

from typing import Any

from portkey_migrate.lab.api.admission import BINDING
from portkey_migrate.lab.controllers.controller import owner_reference
from portkey_migrate.lab.controllers.jobs import CronJobs
from portkey_migrate.lab.faults import after_scaling
from portkey_migrate.lab.gitops.argocd_sync import NAMESPACE as ARGOCD
from portkey_migrate.lab.initial_objects import INITIAL_WRITER, make
from portkey_migrate.lab.machines.nodes import freeze, freeze_nodes_of
from portkey_migrate.lab.scenarios.changes import claims, freeze_and_delete, open_image_elsewhere
from portkey_migrate.lab.scenarios.scenario import scenario
from portkey_migrate.lab.storage.volumes import written_folders
from portkey_migrate.lab.world import Simulation


@scenario(after="quiesced", methods=("copy",), strategy="all-at-once", passes=True)
def claim_still_used(world: Simulation, app: str) -> None:
    """Another Pod begins to use the volume when the app has stopped.

    That Pod belongs to no workload of the plan.
    """
    claim = world.store.list("source", "PersistentVolumeClaim", app)[0]["metadata"]["name"]
    container = {
        "name": "editor",
        "image": next(iter(world.environment.images)),
        "volumeMounts": [{"name": "data", "mountPath": "/data", "readOnly": True}],
    }
    spec = {"containers": [container], "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": claim, "readOnly": True}}]}
    pod = {"kind": "Pod", "metadata": {"name": "editor", "namespace": app}, "spec": spec}
    make(world, "source", pod)


def start_jobs(world: Simulation, cluster: str, app: str) -> None:
    controller = world.controllers[f"{cluster}/{CronJobs.name}"]
    assert isinstance(controller, CronJobs)  # noqa: S101 (the controller of that name)
    for cronjob in world.store.list(cluster, "CronJob", app):
        controller.start_job(world, cronjob)


@scenario(after="prepared", passes=True)
def job_runs_during_stop(world: Simulation, app: str) -> None:
    """A Job of the app starts while the app is stopped.

    Its Pod still writes (facts/kubernetes#jobs-on-a-schedule).
    """
    after_scaling(world, "source", app, 0, start_jobs, "source", app)


@scenario(after="prepared")
def lease_stands_still(world: Simulation, app: str) -> None:
    """The K3s node freezes, and its Pod is deleted by force.

    The app's process continues when the node does.
    """
    after_scaling(world, "source", app, 0, freeze_and_delete, "source", app)


@scenario(after="protected", then="rollback")
def target_lease_stands_still(world: Simulation, app: str) -> None:
    """The Talos node freezes during a rollback, and its Pod is deleted by force."""
    after_scaling(world, "target", app, 0, freeze_and_delete, "target", app)


_WRITER_NAMESPACE = "copy-job"


@scenario(methods=("shared", "database"))
def nfs_folder_used_on_target(world: Simulation, app: str) -> None:
    """A Pod on Talos writes to the app's NFS directory.

    Somebody has started a program on the target that writes to the app's folder on the NFS server (facts/kubernetes#nfs-volumes).
    """
    folders = sorted({folder for pod in world.store.list("source", "Pod", app) for folder in written_folders(world, "source", pod)})
    if not folders:
        return
    image = next(iter(world.environment.images))
    sources = [dict(zip(("server", "path"), folder.split(":", 1), strict=True)) for folder in folders]
    volumes = [{"name": f"files-{n}", "nfs": source} for n, source in enumerate(sources)]
    mounts = [{"name": volume["name"], "mountPath": f"/{volume['name']}"} for volume in volumes]
    spec = {"containers": [{"name": "copy", "image": image, "volumeMounts": mounts}], "volumes": volumes}
    make(world, "target", {"kind": "Namespace", "metadata": {"name": _WRITER_NAMESPACE}})
    make(world, "target", {"kind": "Pod", "metadata": {"name": "copy", "namespace": _WRITER_NAMESPACE}, "spec": spec})


@scenario(after="prepared", passes=True)
def node_frozen_40(world: Simulation, app: str) -> None:
    """The K3s node freezes for 40 s when its Pod is deleted.

    The move waits and continues.
    """
    after_scaling(world, "source", app, 0, freeze_nodes_of, "source", app, 40.0)


@scenario(after="prepared")
def node_frozen_400(world: Simulation, app: str) -> None:
    """The K3s node freezes for 400 s when its Pod is deleted.

    That is longer than Kubernetes waits before it detaches the volume by force.
    """
    after_scaling(world, "source", app, 0, freeze_nodes_of, "source", app, 400.0)


@scenario(after="protected", then="rollback")
def node_frozen_back(world: Simulation, app: str) -> None:
    """A Pod of the app is Terminating on a frozen K3s node.

    It would continue to write beside a new Pod.
    """
    node = world.store.list("source", "Node")[0]["metadata"]["name"]
    freeze(world, "source", node)
    for replicaset in world.store.list("source", "ReplicaSet", app):
        template: dict[str, Any] = replicaset["spec"]["template"]
        labels, name = dict(template["metadata"]["labels"]), f"{replicaset['metadata']['name']}-stays"
        pod = {
            "kind": "Pod",
            "metadata": {"name": name, "namespace": app, "labels": labels, "ownerReferences": [owner_reference(replicaset)]},
            "spec": {**template["spec"], "nodeName": node},
            "status": {"phase": "Running"},
        }
        make(world, "source", pod)
        world.store.delete("source", "Pod", app, name, INITIAL_WRITER)


@scenario(after="prepared", needs=("image",))
def second_watcher(world: Simulation, app: str) -> None:
    """Another client has the app's RBD image open.

    It is not clear which of the two clients writes.
    """
    open_image_elsewhere(world, app)


@scenario(after="prepared", needs=("image",))
def stray_watcher(world: Simulation, app: str) -> None:
    """Another client opens the app's RBD image when the Pod on K3s is deleted.

    When the source's Pod has ended, another client has its image open: an `rbd map` on a Proxmox host, to read a file.
    """
    after_scaling(world, "source", app, 0, open_image_elsewhere, app)


@scenario(after="protected", then="rollback", needs=("image",))
def stray_watcher_at_source(world: Simulation, app: str) -> None:
    """Another client opens the app's RBD image when the Pod on K3s starts again."""
    after_scaling(world, "source", app, -1, open_image_elsewhere, app)


@scenario(after="prepared", needs=("image",))
def stray_watcher_at_target(world: Simulation, app: str) -> None:
    """Another client opens the app's RBD image when the Pod on Talos starts."""
    after_scaling(world, "target", app, -1, open_image_elsewhere, app)


@scenario(after="protected", then="rollback")
def target_pod_lingers(world: Simulation, app: str) -> None:
    """The Pod on Talos stays Terminating during a rollback.

    Its process hangs in a write.
    """
    world.environment.broken_apps["target", app] = "never-ends"


@scenario()
def volume_shared(world: Simulation, app: str) -> None:
    """Another Pod mounts the app's PVC on K3s.

    Another Pod on the source has mounted the app's claim: a forgotten shell, or a copy job.
    """
    for claim in claims(world, "source", app):
        name = claim["metadata"]["name"]
        node = next((pod["spec"]["nodeName"] for pod in world.store.list("source", "Pod", app) if pod["spec"].get("nodeName")), "")
        spec = {
            "nodeSelector": {"kubernetes.io/hostname": node},
            "containers": [{"name": "shell", "image": next(iter(world.environment.images))}],
            "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": name}}],
        }
        pod = {"kind": "Pod", "metadata": {"name": f"look-into-{name}", "namespace": app, "labels": {"run": "shell"}}, "spec": spec}
        make(world, "source", pod)


@scenario(after="prepared")
def fence_deleted(world: Simulation, app: str) -> None:
    """The binding of the app's admission policy is deleted on Talos."""
    world.store.delete("target", BINDING, "", f"pm-fence-{app}.{app}", INITIAL_WRITER)


@scenario(passes=True)
def runs_on_target_too(world: Simulation, app: str) -> None:
    """The app already runs on Talos.

    Somebody has already synced the app on the target. Of some apps, only one cluster may run one.
    """
    if world.store.get("target", "Application", ARGOCD, app) is not None:
        operation = {"initiatedBy": {"username": "admin"}, "sync": {"syncStrategy": {"apply": {}}}}
        patch = {"operation": operation, "status": {"operationState": None}}
        world.store.patch("target", "Application", ARGOCD, app, patch, INITIAL_WRITER)
