"""Finds what would work against the stop or the start of an app, while it still serves: scalers, Jobs, and calls of its own public names."""

import re
from collections.abc import Iterator
from itertools import pairwise

from portkey_migrate.apps.workloads.scalers import FOR_THE_MOVE, PAUSED, scaled_objects
from portkey_migrate.apps.workloads.scaling import replicas_now
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.own_pods import STORAGE_TEST, helper_image
from portkey_migrate.core.cluster.programs import Program
from portkey_migrate.core.cluster.workloads import is_selected, pod_spec
from portkey_migrate.core.hints import FileEdit, Fix, file_lines
from portkey_migrate.core.model import Ref, value_at
from portkey_migrate.core.model.changes import CLUSTERS, ObjectKey
from portkey_migrate.core.model.results import CheckResult, block, ok, skip, warn, worst_of
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.systems.kube.clients import KUBECTL

#: In the name of a setting: a login server whose keys are read at the start, or something that is awaited.
_CALLED_AT_START = re.compile("issuer|discovery|well.known|jwks|authority|provider.?ur[il]|wait|curl|wget", re.IGNORECASE)


@check(needs_target=False, real_case="test_starts.py::test_scaled_app_moves_and_returns", sources="facts/kubernetes#scalers", settled_by=("time",))
def scalers_are_paused(context: Context) -> CheckResult:
    """KEDA is paused for the app on both clusters, and nothing has scaled up its prepared workloads on Talos."""
    return worst_of(_scalers(context), ok("no scaler is known to start or stop the app")).having(cluster="both")


def _scalers(context: Context) -> Iterator[CheckResult]:
    inventory, is_prepared = inventory_of(context), context.has_target and context.migration.reached(context.subject, "prepared")
    keys = scaled_objects(inventory)
    for ref in (key.ref(side) for key in keys for side in (("source", "target") if is_prepared else ("source",))):
        scaler, name = context.get(ref).object, f"ScaledObject {ref.name} on {CLUSTERS[ref.system]}"
        annotations = value_at(scaler, "metadata.annotations") or {}
        if scaler and (annotations.get(PAUSED) != "true" or f"{PAUSED}-replicas" in annotations):
            settings = (f"{PAUSED}=true", f"{PAUSED}-replicas-", f"{FOR_THE_MOVE}=true")
            pause = Fix(to_copy=_command_for(context, ref, "annotate", "--overwrite", *settings))
            yield block(f"{name} lets KEDA start and stop the app during its move", pause)
        elif scaler and ref.system == "target" and FOR_THE_MOVE not in annotations:
            mark = Fix("if the move should end that pause", _command_for(context, ref, "annotate", f"{FOR_THE_MOVE}=true"))
            yield warn(f"{name} stays paused after the move, as it is on K3s", mark)
    for member in inventory.members if is_prepared and not context.migration.reached(context.subject, "started") else ():
        if f"scale-up:target/{member.label}" not in context.changes and (replicas := replicas_now(context, member.ref("target"))):
            stop = Fix(to_copy=_command_for(context, member.ref("target"), "scale", "--replicas=0"))
            fix = [*file_lines("# pause what scales it on Talos, then:"), stop]
            yield block(f"something has scaled {member.kind} {member.name} to {replicas} on Talos, where it has to be stopped", fix)


def _command_for(context: Context, ref: Ref, verb: str, *arguments: str) -> str:
    return KUBECTL.line(context, ref.system, ref.namespace, verb, ref.kind.lower(), ref.name, *arguments)


@check(blocks=False, reads=("source",), real_case="test_starts.py::test_app_that_calls_itself_moves_as_two", sources="facts/kubernetes#endpoints")
def app_starts_without_its_hosts(context: Context) -> CheckResult:
    """No workload may wait for a host that another one of the app serves. In a downtime, a host answers only after all workloads are ready."""
    inventory = inventory_of(context)
    keys = [ObjectKey(member.kind, member.namespace, member.name) for member in inventory.members if member.replicas]
    if len(keys) <= 1 or not context.rollback_seconds or not inventory.relays:
        return skip("no workload can wait for another one during a downtime", cluster="source")
    assignment = read_assignment(context, context.app)
    for key in keys:
        settings = "\n".join("\n".join(_settings_to_call(program)) for program in assignment.programs_of(key))
        for host in (host for host in inventory.hosts if re.search(rf"(?<![\w.@-]){re.escape(host.name)}(?![\w.-])", settings)):
            service = assignment.objects.get(ObjectKey("Service", host.namespace, host.service))
            if service and not is_selected(key.kind, assignment.objects.get(key, {}), service):
                what = f"a setting of {key.kind} {key.name} names {host.name}, which answers only after the whole app has started"
                fix = FileEdit(to_copy=f"phases/apps.yaml: select: [{{namespace: {key.namespace}, names: [{key.name}]}}]")
                return warn(f"{what}. If it needs that host to start, the move fails: make it an app of its own", fix, cluster="source")
    return ok("no workload is known to call a host that another one serves", cluster="source")


def _settings_to_call(program: Program) -> Iterator[str]:
    """The settings with an address that a program can call at its start. Most others tell it its own public address, for links."""
    command = " ".join(program.written_words)
    for name, value in program.variables.items():
        if _CALLED_AT_START.search(name) or re.search(rf"\$\{{?{re.escape(name)}\b", command):
            yield value
    for previous, word in pairwise(("", *program.words)):
        option = word.partition("=")[0] if word.startswith("-") else previous
        if not option.startswith("--") or _CALLED_AT_START.search(option):
            yield word
    for file in program.files:
        yield from filter(_CALLED_AT_START.search, file.splitlines())


@check(needs_target=False, real_case="test_ordinary_apps.py::test_app_that_waits_for_a_job", sources="facts/kubernetes#permissions")
def awaited_jobs_are_on_target(context: Context) -> CheckResult:
    """Talos has each Job that a Pod names at its start and may read. A Job that has run on K3s is not copied, so the Pod would wait for ever."""
    inventory, results = inventory_of(context), []
    is_prepared = context.has_target and context.migration.reached(context.subject, "prepared")
    assignment = read_assignment(context, context.app)
    for member in (member for member in inventory.members if member.replicas):
        for job in _awaited_jobs(ObjectKey(member.kind, member.namespace, member.name), assignment):
            what = f"{member.kind} {member.name} names Job {job.name} and may wait for it, but that Job is not copied to Talos"
            if is_prepared and all(found["metadata"]["name"] != job.name for found in context.list("target", "Job", job.namespace)):
                create = Fix(
                    to_copy=_command_for(context, job.ref("target"), "create", f"--image={helper_image(context, STORAGE_TEST)}", "--", "true")
                )
                results.append(block(what, [FileEdit(to_copy="# create a Job of that name that does nothing:"), create]))
            elif not is_prepared and str(job) not in (*inventory.owned, *inventory.shared):
                results.append(warn(what, "once Talos has the namespace, create a Job of that name there"))
    return worst_of(results, ok("no Pod is known to wait for a Job that Talos lacks")).having(cluster="both")


def _awaited_jobs(workload: ObjectKey, assignment: Assignment) -> list[ObjectKey]:
    spec = pod_spec(workload.kind, assignment.objects.get(workload))
    words = []
    for program in assignment.programs_of(workload):
        # The settings of a running app, such as a dashboard, can name a Job without waiting for it.
        words += re.findall(r"[\w.-]+", " ".join(program.words if program.keeps_running else program.texts))
    jobs = [job for word in dict.fromkeys(words) if (job := ObjectKey("Job", workload.namespace, word)) in assignment.objects]
    return jobs if jobs and _may_read_jobs(workload.namespace, spec.get("serviceAccountName") or "default", assignment) else []


def _may_read_jobs(namespace: str, account: str, assignment: Assignment) -> bool:
    for key, binding in assignment.objects.items():
        subjects = binding.get("subjects") or () if key.kind in ("RoleBinding", "ClusterRoleBinding") else ()
        if any((subject.get("namespace") or key.namespace, subject["name"]) == (namespace, account) for subject in subjects):
            kind, name = binding["roleRef"]["kind"], binding["roleRef"]["name"]
            rules = value_at(assignment.objects.get(ObjectKey(kind, key.namespace if kind == "Role" else "", name)), "rules") or ()
            if any({"jobs", "jobs/status", "*"}.intersection(rule.get("resources") or ()) for rule in rules):
                return True
    return False
