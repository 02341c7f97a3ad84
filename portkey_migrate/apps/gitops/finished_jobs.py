"""The check for a Job that has run on K3s, and that no patch can keep from Talos. A Kustomization leaves its own Jobs out (`flux/on_talos.py`)."""

from portkey_migrate.apps.gitops.flux.objects import RELEASE
from portkey_migrate.core.checks import WITH_DATA, check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import FileEdit, Fix
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, ok, worst_of
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.workloads.jobs import has_run_once, is_hook
from portkey_migrate.systems.kube.clients import KUBECTL


@check(
    data=WITH_DATA,
    real_case="test_flux.py::test_job_of_a_helm_release_blocks_until_it_is_gone",
    reads=("source",),
    needs_target=False,
    sources="facts/flux#helm-releases",
    settled_by=("commit",),
)
def finished_jobs_do_not_run_again(context: Context) -> CheckResult:
    """No Application or HelmRelease of the app has a finished Job, which it would create again on Talos. Hooks do not count."""
    inventory = inventory_of(context)
    assignment = read_assignment(context, context.app)
    results = []
    for job in () if inventory.installed else assignment.index.of_kind("Job"):
        manifest = assignment.objects[job]
        if job in assignment.index.owners or not has_run_once(job, manifest) or is_hook(manifest):
            continue
        release = assignment.deployers.release_of(job)
        source = assignment.deployers.source_of(job)
        if release is not None and release.kind == RELEASE and str(release) in inventory.deployed_by:
            results.append(_refusal(context, job, release, "turn the Job off in the values of the chart, and commit that"))
        elif source is not None and source.kind == "Application" and source.name in inventory.applications:
            results.append(_refusal(context, job, source, "take the Job out of Git, and commit that"))
    return worst_of(results, ok("no finished Job was found that GitOps deploys", cluster="source"))


def _refusal(context: Context, job: ObjectKey, deployer: ObjectKey, remedy: str) -> CheckResult:
    what = f"Job {job.name} has run on K3s, and {deployer.kind} {deployer.name} would run it again on the moved data"
    delete = Fix("if K3s still has it then", KUBECTL.line(context, "source", job.namespace, "delete", "job", job.name))
    return report(context, "repeated-job", [f"{job.namespace}/{job.name}"], what, [FileEdit(remedy), delete], cluster="source")
