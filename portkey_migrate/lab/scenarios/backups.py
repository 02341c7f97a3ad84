"""Scenarios in which a backup or an export cannot be trusted."""

from portkey_migrate.lab.controllers.volsync import EMPTY_BACKUP_LOG
from portkey_migrate.lab.faults import CallHook, add_hook
from portkey_migrate.lab.initial_objects import INITIAL_WRITER, make
from portkey_migrate.lab.objects.store import timestamp
from portkey_migrate.lab.scenarios.changes import commit_change, patch_all, patched
from portkey_migrate.lab.scenarios.scenario import scenario
from portkey_migrate.lab.world import Simulation

_BACKUP_AGE = 31 * 3600.0


@scenario(needs=("backup",))
def backup_31h_old(world: Simulation, app: str) -> None:
    """The newest backup of the app is 31 hours old; the runs since failed."""
    logs = "Fatal: unable to open config file: stat /repository/config: stale NFS file handle\nIs there a repository at the following location?"
    status = {"lastSyncTime": timestamp(world.now - _BACKUP_AGE), "latestMoverStatus": {"result": "Failed", "logs": logs}}
    patch_all(world, "source", world.store.list("source", "ReplicationSource", app), {"status": status})
    for repository in world.volsync.repositories.values():
        repository.backups = [one for one in repository.backups if one.t <= world.now - _BACKUP_AGE]


@scenario(after="prepared", needs=("backup",))
def backup_empty_but_successful(world: Simulation, app: str) -> None:
    """The last backup was empty but reported as Successful.

    See facts/volsync#success-without-data.
    """
    status = {"lastSyncTime": timestamp(world.now), "latestMoverStatus": {"result": "Successful", "logs": EMPTY_BACKUP_LOG}}
    patch_all(world, "source", world.store.list("source", "ReplicationSource", app), {"status": status})


@scenario(after="prepared")
def backup_tag_adopted(world: Simulation, app: str) -> None:
    """A scheduled backup begins just before ours is requested.

    It would get our tag although it began earlier. See facts/volsync#trigger-during-a-sync.
    """
    add_hook(world, CallHook("before", "source", "PATCH", rf"/namespaces/{app}/replicationsources/[^/]+", start_backup, (app,)))


def start_backup(world: Simulation, app: str) -> None:
    for source in world.store.list("source", "ReplicationSource", app):
        world.controllers["source/volsync"].start_sync(world, "ReplicationSource", app, source["metadata"]["name"])  # type: ignore[attr-defined] # of that name


@scenario(after="routed", needs=("backup",))
def repository_not_own(world: Simulation, app: str) -> None:
    """The app uses the same restic repository on Talos as on K3s.

    Its first backup would remove the source's last one. See facts/volsync#one-writer-per-repository, facts/volsync#first-sync.
    """
    for external_secret in world.store.list("source", "ExternalSecret", app):
        name, spec = external_secret["metadata"]["name"], external_secret["spec"]
        source_secret, target_secret = (world.store.get(side, "Secret", app, spec["target"]["name"]) for side in ("source", "target"))
        if source_secret is None or target_secret is None or world.store.get("target", "ExternalSecret", app, name) is None:
            continue
        world.store.patch("target", "ExternalSecret", app, name, {"spec": {"target": spec["target"]}}, INITIAL_WRITER)
        world.store.patch("target", "Secret", app, spec["target"]["name"], {"data": source_secret["data"]}, INITIAL_WRITER)


@scenario()
def repository_shared(world: Simulation, app: str) -> None:
    """Another ReplicationSource writes into the app's restic repository.

    Each removes the other's backups. See facts/volsync#one-writer-per-repository.
    """
    for source in world.store.list("source", "ReplicationSource", app):
        status = {"lastManualSync": "once", "conditions": [{"type": "Synchronizing", "status": "False", "reason": "WaitingForManual"}]}
        metadata = {"name": f"{source['metadata']['name']}-copy", "namespace": app}
        copy = {"kind": "ReplicationSource", "metadata": metadata, "spec": {**source["spec"], "trigger": {"manual": "once"}}, "status": status}
        make(world, "source", copy)


@scenario()
def retain_missing(world: Simulation, app: str) -> None:
    """The app's ReplicationSource has no retain.

    So restic keeps only one backup (facts/volsync#retention).
    """
    patch = {"spec": {"restic": {"retain": None}}}
    commit_change(world, "source", app, patched("ReplicationSource", patch))
    # A server-side apply removes fields that are no longer in the manifest.
    patch_all(world, "source", world.store.list("source", "ReplicationSource", app), patch)


@scenario(after="routed", needs=("backup",))
def target_backup_empty(world: Simulation, app: str) -> None:
    """The first backup on Talos is empty but reported as Successful.

    The target's first backup finds an empty directory and is reported as Successful, so the app would wrongly count as protected.
    """
    for source in world.store.list("source", "ReplicationSource", app):
        world.volsync.empty.add(f"target/{app}/{source['metadata']['name']}")


@scenario()
def downtime_too_long(world: Simulation, _app: str) -> None:
    """The exports take hours.

    The server with the repository for exports is so slow that the downtime would be longer than the plan allows.
    """
    world.exports.slowness = 1700.0


@scenario(subject="node", methods=("convert-stopped",))
def export_key_lost(world: Simulation, _app: str) -> None:
    """The password of the exports is not the right one any more.

    The repository for exports has another password than the one that the operator's machine knows.
    """
    for repository in world.exports.repositories.values():
        repository.password = "changed"  # noqa: S105 (of the lab)


@scenario(subject="node", methods=("convert-stopped",))
def export_missing(world: Simulation, _app: str) -> None:
    """The repository does not contain the K3s objects any more.

    Somebody has removed the snapshots of K3s' objects from the repository.
    """
    for repository in world.exports.repositories.values():
        repository.snapshots = [one for one in repository.snapshots if not one.text]


@scenario()
def export_on_k3s(world: Simulation, _app: str) -> None:
    """K3s itself serves the repository for exports.

    A Service of K3s has the address of the repository for exports, which would end with K3s.
    """
    metadata = {"name": "backups", "namespace": "default"}
    spec = {"externalIPs": ["192.168.1.5"], "selector": {"app": "backups"}, "ports": [{"name": "http", "port": 8000, "protocol": "TCP"}]}
    make(world, "source", {"kind": "Service", "metadata": metadata, "spec": spec})


@scenario(passes=True)
def exports_full(world: Simulation, _app: str) -> None:
    """The repository for exports has no disk space left."""
    world.exports.full = True


@scenario(passes=True)
def restore_differs(world: Simulation, _app: str) -> None:
    """Restored files differ from the exported ones.

    What restic restores differs from what it has saved: the repository's disk is damaged.
    """
    world.exports.damaged = True
