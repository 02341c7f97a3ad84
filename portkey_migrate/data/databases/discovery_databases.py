"""Recognises the containers that run a database server with data of its own."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from portkey_migrate.apps.assignment.discovery_refusal import refuse
from portkey_migrate.apps.workloads.members import Workload
from portkey_migrate.core.cluster.cluster_operators import POSTGRES_CLUSTER
from portkey_migrate.core.model import App, Database

#: For each engine: the words that name its images, and the folders in which they keep their data.
_SERVERS = {
    "postgres": ("postgres|postgis|pgvecto|pgautoupgrade|timescale|vchord|paradedb", ("/var/lib/postgresql", "/bitnami/postgresql")),
    "mariadb": ("mariadb|mysql|percona(?!.*(mongo|postgres))", ("/var/lib/mysql", "/bitnami/mariadb", "/bitnami/mysql")),
}
#: Parts of the names of images that are named after a database but run no server.
_TOOLS = re.compile("exporter|backup|dump|operator|client|proxy|router|admin|workbench|init|postgrest|toolkit")
_CLIENT_COMMAND = re.compile(r"\b(pg_dump|pg_dumpall|pg_basebackup|psql|mysqldump|mariadb-dump|sleep|crond?)\b")
_SERVER_COMMAND = re.compile(r"entrypoint|run\.sh|\b(mysqld|mariadbd|pg_ctl)\b|(^|exec )postgres\b")
_WITHOUT_DATA = {"emptyDir", "configMap", "secret", "projected", "downwardAPI", "ephemeral", "image", "csi"}


def engine_of(container: Mapping[str, Any], pods: Mapping[str, Any]) -> str:
    """The engine that runs in a container of Pods with this spec; "" if it is no database, or keeps no data."""
    name = str(container.get("image", "")).partition("@")[0].rpartition("/")[2].partition(":")[0].lower()
    command = " ".join([*(container.get("command") or ()), *(container.get("args") or ())])
    is_client = _CLIENT_COMMAND.search(command) and not _SERVER_COMMAND.search(command)
    if _TOOLS.search(name) or is_client or pods.get("restartPolicy", "Always") != "Always":
        return ""
    # A mount without a volume in the spec is a claim of a StatefulSet.
    transient = {volume["name"] for volume in pods.get("volumes") or () if _WITHOUT_DATA & volume.keys()}
    folders = [str(mount.get("mountPath")) for mount in container.get("volumeMounts") or () if mount.get("name") not in transient]
    for engine, (words, data_folders) in _SERVERS.items():
        has_data_folder = any(folder.startswith(data_folders) for folder in folders)
        if (folders and re.match(words, name)) or (has_data_folder and re.search(words, name)):
            return engine
    return ""


def read_databases(app: App, workloads: Sequence[Workload]) -> tuple[Database, ...]:
    """The databases of an app, with the corrections of the plan."""
    places = [(workload.name, str(container["name"])) for workload in workloads for container in workload.pods.get("containers") or ()]
    known = {name for workload, container in places for name in (workload, f"{workload}/{container}")}
    if unknown := sorted(app.databases.keys() - known):
        containers = ", ".join("/".join(place) for place in places)
        refuse(app, f"the plan names the database {unknown[0]}, but the app has {containers}", "correct `databases` in phases/apps.yaml")
    return tuple(database for workload in workloads if workload.kind != "CronJob" for database in _databases(app, workload))


def _databases(app: App, workload: Workload) -> Iterator[Database]:
    containers = workload.pods.get("containers") or ()
    if workload.kind == POSTGRES_CLUSTER:
        return  # see `operators.py`
    guesses = {str(container["name"]): engine_of(container, workload.pods) for container in containers}
    main = next((name for name, engine in guesses.items() if engine), next(iter(guesses), ""))
    for name, guess in guesses.items():
        stated = app.database(workload.name, name).engine
        # The name of a workload alone means its server, and not its sidecars.
        is_meant = name == main or stated == "none" or f"{workload.name}/{name}" in app.databases
        engine = (stated if is_meant else "") or guess
        if engine not in ("", "none"):
            yield Database(workload.namespace, workload.name, name, engine, has_trial=True)
