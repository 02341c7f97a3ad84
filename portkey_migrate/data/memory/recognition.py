"""Recognizes Redis, Valkey and Dragonfly, and judges by their settings whether a claim gets their keys. A running Redis is asked instead."""

import re

from portkey_migrate.core.cluster.programs import Program, programs_of
from portkey_migrate.core.cluster.workloads import pod_spec
from portkey_migrate.data.pod_files.containers import is_within
from portkey_migrate.inspection.assignment.assignment import Assignment

CACHE = "cache"
DATA = "data"

_IMAGE = re.compile(r"(redis|valkey)(-(server|stack|stack-server|bundle|cluster|alpine|photon|\d.*))?")
_SERVER_COMMAND = re.compile(r"(^|[;&\n]|\bexec |-\w*c )\s*(/\S*/)?(redis|valkey)-server(\s|$)")
_CLIENT_COMMAND = re.compile(r"\b((redis|valkey)-cli|sleep|tail|crond?)\b")
_START_SCRIPT = re.compile(r"entrypoint|(run|start[\w-]*)\.sh")
_SENTINEL = re.compile(r"--sentinel|(^|/)(redis|valkey)-sentinel(\s|$)|start-sentinel")
_USUAL_FOLDERS = ("/data", "/bitnami/redis/data", "/bitnami/valkey/data", "/var/lib/redis")


def is_server(program: Program) -> bool:
    """An exporter, a sentinel or a container that only uses the client has no keys."""
    if not program.keeps_running or program.pods.get("restartPolicy", "Always") != "Always":
        return False
    command = " ".join(program.written_words)
    if _SENTINEL.search(command):
        return False
    is_client = _CLIENT_COMMAND.search(command) and not _START_SCRIPT.search(command)
    return bool(_SERVER_COMMAND.search(command) or ((_IMAGE.fullmatch(program.short_image) or is_dragonfly(program)) and not is_client))


def is_dragonfly(program: Program) -> bool:
    return program.short_image == "dragonfly"


def is_memcached(program: Program) -> bool:
    return program.short_image == "memcached"


def may_lose_keys(program: Program) -> bool:
    """Whether the settings of a server show no claim that gets its keys. A replica gets them from its primary again."""
    modes = {value for name, value in program.variables.items() if name.endswith("_REPLICATION_MODE")}
    if modes & {"slave", "replica"} or {"--replicaof", "--slaveof"}.intersection(program.words):
        return False
    if is_dragonfly(program) and _values(program, "dbfilename") == {""}:  # facts/databases#dragonfly
        return True
    if any(folder.startswith("s3://") for folder in _values(program, "dir")):
        return False
    if _values(program, "save") == {""} and "yes" not in _values(program, "appendonly"):
        return True
    return not any(_lasts(program, folder) for folder in likely_folders(program))


def likely_folders(program: Program) -> list[str]:
    """Where a server saves, by its settings or as the usual images do."""
    stated = sorted(folder for folder in _values(program, "dir") if folder.startswith("/"))
    if stated or program.spec.get("workingDir"):
        return stated or [program.spec["workingDir"]]
    return [folder for folder in _USUAL_FOLDERS if "bitnami" in program.image or "bitnami" not in folder]


def workloads_to_decide(assignment: Assignment, app: str) -> list[str]:
    """The names that `migrate init` writes under `in-memory`. For an operator's object it is that of the workload which owns the Pods."""
    index = assignment.index
    names = []
    for workload in assignment.apps[app].workloads:
        if any(map(_needs_a_decision, assignment.programs_of(workload))):
            created = (key for key in index.children.get(workload, ()) if key.kind in ("Deployment", "StatefulSet"))
            programs = {key.name: programs_of(pod_spec(key.kind, index.objects[key]), index.entries(key.namespace)) for key in created}
            names += [name for name, own in programs.items() if any(map(_needs_a_decision, own))] or [workload.name]
    return names


def _needs_a_decision(program: Program) -> bool:
    return is_server(program) and may_lose_keys(program)


def _lasts(program: Program, folder: str) -> bool:
    return any(is_within(folder, mounted) for mounted in program.lasting_folders)


def _values(program: Program, setting: str) -> set[str]:
    """The first word of each value that a setting has, as an option or as a line of a file."""
    text = "\n".join([" ".join(word or '""' for word in program.words), *program.variables.values(), *program.files])
    return {value.strip("\"'") for value in re.findall(rf"(?:(?:^[ \t]*|--){setting} +(?=\S)|--{setting}=)(\S*)", text, re.MULTILINE)}
