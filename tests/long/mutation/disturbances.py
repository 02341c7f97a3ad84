"""Other users and programs that interfere at the worst moment. Each disturbance is a function that changes the simulation for one app.

They use the lab's call hooks and events, as its scenarios do, so that they are part of a copy of the simulation. `migrate` itself is unchanged.
"""

from portkey_migrate.lab.faults import CallHook, add_hook, after_scaling
from portkey_migrate.lab.initial_objects import INITIAL_WRITER
from portkey_migrate.lab.latency import RANGES
from portkey_migrate.lab.scenarios.changes import OTHER_CLIENT, OTHER_CLIENT_ADDRESS, volumes
from portkey_migrate.lab.scenarios.storage import mount_elsewhere
from portkey_migrate.lab.scenarios.writers import start_jobs
from portkey_migrate.lab.storage.volumes import image_of
from portkey_migrate.lab.world import Simulation

_HEALED = 4  # successive self-heals; the next one follows after 2 s * 3^3 = 54 s


def _close_image(world: Simulation, app: str) -> None:
    for volume in volumes(world, "source", app):
        image = image_of(world, volume)
        if image is not None:
            world.ceph.unmap_image(world, OTHER_CLIENT, image)


def _end_pod(world: Simulation, cluster: str, app: str) -> None:
    world.environment.broken_apps.pop((cluster, app), None)


# ---- Argo CD waits between two self-heals, so it heals a scaled Deployment long after the checks of the move ----


def argocd_backs_off(world: Simulation, app: str) -> None:
    """When the source's app is scaled to 0, Argo CD has just healed it for the fourth time in a row."""
    after_scaling(world, "source", app, 0, _set_back_off, "source", app)


def argocd_backs_off_on_target(world: Simulation, app: str) -> None:
    """The same on the target, when its app is scaled to 0 during a rollback."""
    after_scaling(world, "target", app, -1, after_scaling, "target", app, 0, _set_back_off, "target", app)


def _set_back_off(world: Simulation, cluster: str, app: str) -> None:
    world.controllers[f"{cluster}/argocd-application-controller"].last_self_heal[app] = (_HEALED, world.now)  # type: ignore[attr-defined] # only this controller has it


# ---- another user starts the app on the source ----


def scale_source_up_for_60_s(world: Simulation, app: str) -> None:
    """After the switchover, another user scales the app on the source to 1 replica, and to 0 again a minute later."""
    add_hook(world, CallHook("after", "target", "PATCH", rf"/namespaces/{app}/services/pm-to-[^/]+", _scale_up, (app, 60.0)))


def _scale_up(world: Simulation, app: str, seconds: float) -> None:
    _scale(world, app, 1)
    world.schedule(world.now + seconds, _scale, world, app, 0)


def _scale(world: Simulation, app: str, replicas: int) -> None:
    for deployment in world.store.list("source", "Deployment", app):
        world.store.patch("source", "Deployment", app, deployment["metadata"]["name"], {"spec": {"replicas": replicas}}, INITIAL_WRITER)


# ---- slow Pods and volumes ----


def source_pod_does_not_end(world: Simulation, app: str) -> None:
    """The process of the source's Pod hangs in a write."""
    after_scaling(world, "source", app, 0, _prevent_end, "source", app)


def detach_slowly(world: Simulation, app: str) -> None:
    """A node detaches a volume 200 s after the end of the Pod, because it is still writing its cache."""
    del world, app
    RANGES["detach"] = RANGES["detach"]._replace(low=200.0, high=200.0)


def target_pod_ends_after_80_s(world: Simulation, app: str) -> None:
    """This happens during a rollback."""
    after_scaling(world, "target", app, -1, after_scaling, "target", app, 0, _prevent_end, "target", app, 80.0)


def _prevent_end(world: Simulation, cluster: str, app: str, seconds: float = 0.0) -> None:
    world.environment.broken_apps[cluster, app] = "never-ends"
    if seconds:
        world.schedule(world.now + seconds, _end_pod, world, cluster, app)


# ---- another client has the image open ----


def other_client_writes_for_40_s(world: Simulation, app: str) -> None:
    """When Pods may start on the target, another client maps the image on a Proxmox host and writes to it."""
    add_hook(world, CallHook("after", "source", "PATCH", rf"/namespaces/{app}/deployments/[^/]+(/scale)?", _write_after_fence_opens, (app,), 0))


def _write_after_fence_opens(world: Simulation, app: str) -> None:
    add_hook(world, CallHook("after", "target", "PATCH", rf"/namespaces/{app}", _write, (app, 40.0)))


def _write(world: Simulation, app: str, seconds: float) -> None:
    for volume in volumes(world, "source", app):
        image = image_of(world, volume)
        if image is not None:
            world.ceph.map_image(world, OTHER_CLIENT, OTHER_CLIENT_ADDRESS, image)
    world.schedule(world.now + seconds, _close_image, world, app)


# ---- apps with several workloads ----


def job_runs_for_200_s(world: Simulation, app: str) -> None:
    """A CronJob of the app starts a long Job just before the app is stopped."""
    RANGES["job"] = RANGES["job"]._replace(low=200.0, high=200.0)
    add_hook(world, CallHook("after", "source", "PATCH", rf"/applications/{app}", start_jobs, ("source", app)))


def coordinator_starts_empty(world: Simulation, _app: str) -> None:
    """On the target, the Zigbee coordinator does not find its database, and creates an empty one."""
    mount_elsewhere(world, "zigbee2mqtt", ["/config"])
