"""Refuses to end a Pod that has data outside of its persistent volumes, until the plan leaves that data behind."""

import json
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial
from posixpath import basename, dirname
from typing import Any, NamedTuple

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.own_pods import STORAGE_TEST, helper_image
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.hints import Fix, Fixes
from portkey_migrate.core.leaving_behind import lines_to_leave
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.results import CheckResult, Marks, block, ok, unknown, warn
from portkey_migrate.core.sizes import size_text
from portkey_migrate.core.text import count, listed, shell_line
from portkey_migrate.data.databases import database_scripts
from portkey_migrate.data.databases.servers import databases_of, engine_of
from portkey_migrate.data.memory import decision
from portkey_migrate.data.memory.recognition import CACHE, DATA, is_memcached, is_server
from portkey_migrate.data.memory.servers import Server, ask_server
from portkey_migrate.data.pod_files import rules
from portkey_migrate.data.pod_files.containers import OWN_FILES, Container, containers_of, is_within
from portkey_migrate.data.pod_files.unread import closed_folders, read_from_nodes, unknown_places
from portkey_migrate.inspection.assignment.pods import apps_of_pod, is_unassigned
from portkey_migrate.systems.kube.clients import KUBECTL

_SHOWN = 6


class Finding(NamedTuple):
    """A folder whose files end with a Pod."""

    container: Container
    path: str
    size: int  # bytes; 0: not measured
    is_data: bool
    dump: str = ""  # for the data folder of a database server: the command that dumps it

    @property
    def entry(self) -> str:
        """Its name in the plan."""
        return f"{self.container.namespace}/{self.container.workload}:{self.path}"

    def __str__(self) -> str:
        size = size_text(self.size) if self.size else "size unknown"
        size += f": {self.container.problem}" if self.is_data and self.container.problem else ""
        return f"{'the data directory of the database ' if self.dump else ''}{self.entry} ({self.container.mount_of(self.path).kind}, {size})"


@check(
    real_case="test_pod_files.py::test_records_in_an_empty_dir_stop_a_move_and_a_rollback",
    reads=("source",),
    sources="facts/kubernetes#files-that-end-with-a-pod",
    settled_by=("app", "drain"),
    causes=("unassigned",),
    warns_ahead=False,
)
def no_data_ends_with_a_pod(context: Context) -> CheckResult:
    """No Pod that stops has data in an emptyDir, a volume of its image, its container or Redis memory, except what the plan leaves behind."""
    return look_into_pods(context, "source")


def look_into_pods(context: Context, side: str, pods: Sequence[Mapping[str, Any]] | None = None) -> CheckResult:
    """The result of that check on one cluster. A rollback ends the Pods of the target. `pods`: if they are not those of the subject."""
    containers: list[Container] = []
    for pod in _ending_pods(context, side) if pods is None else pods:
        containers += containers_of(context, side, pod)
    context.in_parallel([partial(container.read, context, rules.SEARCH) for container in containers if not container.problem])
    read_from_nodes(context, containers)
    servers = []
    findings: list[Finding] = []
    for container in containers:
        server = ask_server(context, container) if is_server(container.program) else None
        servers += [server] if server else []
        findings += _findings(context, container, server)
    ending = grouped((decision.decision_about(context, server), server) for server in servers if server.loss)
    left = [finding for finding in findings if _is_left_behind(context, finding)]
    # Two containers of a Pod can mount one volume. Each replica has its own files.
    data = {(finding.container.pod_name, finding.entry): finding for finding in findings if finding.is_data and finding not in left}
    if data:
        what = f"this data is not in a persistent volume, and would be lost with its Pod: {_named(data.values())}"
        return block(what, _fix(context, [*data.values()]), value=len(data), threshold=0, cluster=side)
    if (refusal := next(_other_refusals(context, side, containers, servers, ending), None)) is not None:
        return refusal
    notes = {
        "only in memory, and lost when the Pod ends": _named(ending.get("", ())),
        "only the settings show that these are saved to a PVC": _named(server for server in servers if decision.is_doubted(context, server)),
        "these files are lost with their Pod": _named(finding for finding in findings if finding not in left),
        "not measured, and lost if outside of persistent volumes": _named(_unmeasured(context, containers)),
    }
    has_doubts = any(notes.values())
    accepted = {"the plan leaves behind": _named(left), "lost, because the plan marks it as a cache": _named(ending.get(CACHE, ()))}
    accepted["Memcached starts with an empty cache"] = _named(f"{one.namespace}/{one.workload}" for one in containers if is_memcached(one.program))
    sentences = [f"{title}: {names}" for title, names in (notes | accepted).items() if names]
    if not sentences:
        return ok(f"no data found outside of persistent volumes in {count(len(containers), 'container')}", cluster=side)
    values: Marks = {"for_the_question": " ".join(f"{text[0].upper()}{text[1:]}." for text in sentences), "cluster": side}
    if left:
        values["accepted"] = {f"leave-behind: {finding.entry}": "these files are lost with their Pod" for finding in left}
    message = "; ".join(sentences)
    return warn(message, decision.how_to_decide(ending.get("", ())), **values) if has_doubts else ok(message, **values)


def _other_refusals(
    context: Context, side: str, containers: Sequence[Container], servers: Sequence[Server], ending: Mapping[str, Sequence[Server]]
) -> Iterator[CheckResult]:
    """`ending`: the servers that lose keys, by the plan's decision."""
    for container in containers:
        yield from _folders_named_after_pod(context, container)
    if (misnamed := decision.misnamed(context, containers, servers)) is not None:
        yield misnamed
    if DATA in ending:
        yield decision.refusal(context, ending[DATA][0])
    if side == "source":  # a rollback has to end, so on Talos only data that was found refuses it
        yield from [decision.undecided(context, ending[""])] if "" in ending else ()
        yield from _unknown_files(context, containers, servers)


def _unknown_files(context: Context, containers: Sequence[Container], servers: Sequence[Server]) -> Iterator[CheckResult]:
    """The files of Redis are left out, because the decision about its keys covers them."""
    places: list[tuple[Finding, str]] = []
    for container in (container for container in containers if not any(server.container is container for server in servers)):
        if not _is_left_behind(context, Finding(container, "/", 0, is_data=False)):
            places += [(Finding(container, folder, 0, is_data=False), why) for folder, why in unknown_places(context, container, containers)]
    reasons = {place.entry: why for place, why in places if not _is_left_behind(context, place)}
    if not reasons:
        return
    what = f"these files could not be listed, and would be lost with their Pod: {_named(f'{entry} ({why})' for entry, why in reasons.items())}"
    fix: Fixes = [
        "`migrate` needs `kubectl` and `pods/exec`, or else SSH to the node (docs/reference/special-apps.md#containers-without-a-shell).",
        "If the app keeps nothing there, add to phases/migration.yaml:",
        *lines_to_leave(context.plan, {"pod-files": reasons}),
    ]
    if any(place.container.role_lacks_exec for place, _ in places):  # `permissions-suffice` refuses that role whatever the plan leaves behind
        fix = "apply the roles that `migrate roles` prints"
    yield unknown(what, fix, value=len(reasons), threshold=0, cluster="source")


def _folders_named_after_pod(context: Context, container: Container) -> Iterator[CheckResult]:
    """Such a folder is copied, but the app starts without it. RabbitMQ names its data folder after its host."""
    for folder in container.named_after_pod:
        parent = Finding(container, dirname(folder), 0, is_data=True)
        if not (rules.is_scratch(folder, container.mount_of(folder)) or _is_left_behind(context, parent)):
            what = f"{container.namespace}/{container.workload}:{folder} is named after its Pod, and the next Pod has another name"
            keep = f"to keep that name, set `hostname: {container.pod_name}` in its Pod template."
            lines = lines_to_leave(context.plan, {"pod-files": [parent.entry]})
            fix: Fixes = [keep, "Or, if the app does not need the directory, add to phases/migration.yaml:", *lines]
            yield block(what, fix, cluster=container.side)


def _ending_pods(context: Context, side: str) -> list[Mapping[str, Any]]:
    """Those of the app, or of the node, or all if everything moves at once. The platform is installed anew, so its files do not count."""
    if context.inventory is not None:
        return [pod for member in context.inventory.members for pod in context.pods(member.ref(side))]
    node = context.node
    pods = (pod for pod in context.list(side, "Pod") if node is None or node.all_at_once or value_at(pod, "spec.nodeName") == node.name)
    return [pod for pod in pods if apps_of_pod(context, side, pod) or (side == "source" and is_unassigned(context, pod))]


def _findings(context: Context, container: Container, server: Server | None) -> Iterator[Finding]:
    """The files of Redis are left out, because the decision about its keys covers them."""
    files = [file for file in container.files if not (server and server.has_written(file))]
    if database := _database(context, container):
        files = [file for file in files if not is_within(file.path, database.path)]
        yield database
    judged = [(file, verdict) for file in files if (verdict := rules.judge(container, file)) != "no data"]
    for path, within in grouped((_place_of(container, file.path), (file.size, verdict)) for file, verdict in judged).items():
        yield Finding(container, path, sum(size for size, _ in within), any(verdict == "data" for _, verdict in within))
    for mount in container.empty_dirs if container.problem and not container.files else ():
        if not (rules.is_scratch(mount.folder, mount) or rules.is_synced(container, mount) or (server and mount.folder in server.folders)):
            yield Finding(container, mount.folder, 0, rules.may_be_a_store(container, mount))
    yield from (Finding(container, folder, 0, is_data=False) for folder in closed_folders(container))


def _place_of(container: Container, path: str) -> str:
    """The folder by which messages and the plan name a file."""
    mount, folder = container.mount_of(path), dirname(path)
    return mount.folder if mount.kind != OWN_FILES else rules.data_folder(folder) or folder.rstrip("/") or path


def _database(context: Context, container: Container) -> Finding | None:
    """The data folder of a server in this container, if it ends with the Pod. Its files show it if the server does not say."""
    marks = sorted((file.path for file in container.files if basename(file.path) in rules.ENGINE_BY_FILE), key=len)
    engine = rules.ENGINE_BY_FILE[basename(marks[0])] if marks else engine_of(container.program)
    if not engine or not container.has_answered:
        return None
    apps = [context.app] if context.app else [context.plan.apps[name] for name in apps_of_pod(context, container.side, container.pod)]
    login = apps[0].database(container.workload, container.spec["name"]).login if apps else ()
    where = {"side": container.side, "namespace": container.namespace, "pod": container.pod_name, "container": container.spec["name"]}
    try:
        folder = databases_of(context).login({**where, "engine": engine, "login": login}).get("folder", "").rstrip("/")
        dump = database_scripts.typed_command(engine, "dump", *login)
    except Unreachable:
        folder, dump = "", ""
    folder = folder or (dirname(marks[0]) if marks else "")
    if not folder or not container.mount_of(folder).kind:
        return None
    return Finding(container, folder, sum(file.size for file in container.files if is_within(file.path, folder)), is_data=True, dump=dump)


def _is_left_behind(context: Context, finding: Finding) -> bool:
    """A database has to be named by its own folder, because that entry also ends the comparison of its rows."""
    entries = context.plan.pod_files_left_behind
    return finding.entry in entries or (not finding.dump and any(is_within(finding.entry, entry) for entry in entries))


def _unmeasured(context: Context, containers: Iterable[Container]) -> Iterator[str]:
    for container in containers:
        whole = Finding(container, "/", 0, is_data=False)
        if container.problem and not _is_left_behind(context, whole):
            yield f"container {container.spec['name']} of {container.namespace}/{container.workload} ({container.problem})"


def _named(things: Iterable[object]) -> str:
    return listed([*dict.fromkeys(map(str, things))], _SHOWN)


def _fix(context: Context, findings: Sequence[Finding]) -> list[str | Fix]:
    return [
        "save it first, while nobody uses the app. Each change of the workload deletes it too:",
        *(Fix(to_copy=command) for finding in findings for command in _save_commands(context, finding)),
        "Then restore it into a persistent volume (docs/reference/special-apps.md). Or, to go on without it, add to phases/migration.yaml:",
        *lines_to_leave(context.plan, {"pod-files": [finding.entry for finding in findings]}),
    ]


def _save_commands(context: Context, finding: Finding) -> Iterator[str]:
    """They write to the home folder, because the folder of the plan is usually in Git."""
    container, path, helper = finding.container, finding.path, ""
    name = re.sub(r"[^\w.]+", "-", f"{container.namespace}-{container.pod_name}{path}")
    if finding.dump:  # the files of a running server are no consistent copy
        yield f"{shell_line(container.in_container(context))} {finding.dump} > ~/{name}.sql"
        return
    if not (container.has_answered and container.files) and (volume := container.mount_of(path).volume):
        # The container cannot run `tar`, so another one joins the Pod. It stays in the Pod's spec, so each one needs a new name.
        helper = f"save-{volume[:50]}-{len(container.pod['spec'].get('ephemeralContainers') or ())}"
        settings = {"volumeMounts": [{"name": volume, "mountPath": path}], "securityContext": container.spec.get("securityContext") or {}}
        options = ["-c", helper, "--profile=baseline", f"--image={helper_image(context, STORAGE_TEST)}", "--custom=/dev/stdin"]
        kubectl = KUBECTL.words(context, container.side, container.namespace)
        debug = [*kubectl, "debug", container.pod_name, *options, "--", "sleep", "86400"]
        yield f"{shell_line(['echo', json.dumps(settings)])} | {shell_line(debug)}"
        runs = f'--for=jsonpath={{.status.ephemeralContainerStatuses[?(@.name=="{helper}")].state.running}}'
        yield shell_line([*kubectl, "wait", f"pod/{container.pod_name}", runs, "--timeout=5m"])
    content = [dirname(path), f"./{basename(path)}"] if any(file.path == path for file in container.files) else [path, "."]
    yield f"{shell_line([*container.in_container(context, helper), 'tar', '-cf', '-', '-C', *content])} > ~/{name}.tar"
