"""What would make Helm refuse a release: a kind that nothing has defined before, or an object that an earlier task has made."""

from collections.abc import Iterator, Sequence

from portkey_migrate.apps.platform.carried import carried_settings
from portkey_migrate.apps.platform.charts.renderings import Rendering
from portkey_migrate.apps.platform.copy.checks import how_to_open_gate, is_behind_a_gate, why_not_served
from portkey_migrate.apps.platform.installed import applied_documents
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import FileEdit, Fix, file_lines
from portkey_migrate.core.model import Task, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import group_and_kind, is_kubernetes_group, kind_name
from portkey_migrate.core.model.results import CheckResult, block
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.objects import ObjectMeta, read_cluster
from portkey_migrate.inspection.platform.fates import DEFINITION
from portkey_migrate.inspection.platform.provided import task_for_kind
from portkey_migrate.systems import helm
from portkey_migrate.systems.kube import kube_of


def obstacles(release: Rendering, earlier: Sequence[Rendering], context: Context) -> Iterator[CheckResult]:
    names = [*context.plan.tasks]
    tasks = [context.plan.tasks[name] for name in names[: names.index(release.task)]]
    subject = f"task/{release.task}"
    if kinds := _undefined_kinds(release, earlier, tasks, context):
        catalog = kube_of(context, "source").catalog
        definitions = [f"  - {DEFINITION}/{catalog.described(kind).resource}.{group_and_kind(kind)[0]}" for kind in kinds]
        fix = [Fix(f"add before {release.task}:"), *file_lines(f"- task: define-for-{release.installation.release}", "  copies:", *definitions)]
        what = f"{release.task} would fail, because no earlier task defines {listed(kinds, len(kinds))}"
        yield report(context, "undefined-kinds", kinds, what, fix, subject=subject)
    versions = {(key.kind, release.objects[key].manifest["apiVersion"]) for key in release.owned if is_kubernetes_group(group_and_kind(key.kind)[0])}
    for kind, version in sorted(found for found in versions if is_behind_a_gate(*found, context)):
        what = f"{release.task} would fail, because its chart has a {kind}, and {why_not_served(kind, version)}"
        upgrade = Fix("upgrade this component on K3s to a version without that kind, and then run", "migrate init --replan")
        yield report(context, "undefined-kinds", [kind], what, how_to_open_gate(kind, version) or upgrade, subject=subject)
    if taken := sorted("/".join(filter(None, key)) for key in _made_earlier(release, earlier, tasks, context)):
        what = f"{release.task} would fail, because an earlier task creates {listed(taken)}, which its chart also contains"
        fix = [FileEdit("add to its `run`", "--take-ownership")]
        yield block(what, fix)


def _undefined_kinds(release: Rendering, earlier: Sequence[Rendering], tasks: Sequence[Task], context: Context) -> list[str]:
    """Helm looks up all kinds before it creates a definition that is a template (facts/platform-components#custom-resource-definitions)."""
    definitions = [found for found in release.objects.values() if found.is_of_the_folder]
    for other in earlier:
        definitions += (found for key, found in other.objects.items() if key.kind == DEFINITION)
    defined = {kind_name(str(value_at(found.manifest, "spec.group")), str(value_at(found.manifest, "spec.names.kind"))) for found in definitions}
    custom = sorted({key.kind for key in release.owned if not is_kubernetes_group(group_and_kind(key.kind)[0])} - defined)
    missing = (kind for kind in custom if not (context.has_target and kube_of(context, "target").catalog.find(kind)))
    return [kind for kind in missing if not task_for_kind(tasks, kind) and not _is_in_manifests(kind, [*tasks, context.plan.tasks[release.task]])]


def _is_in_manifests(kind: str, tasks: Sequence[Task]) -> bool:
    """Whether another program than Helm applies files with the name of the kind's product. Their content is unknown."""
    product = "".join(group_and_kind(kind)[0].split(".")[-2:-1])
    return any(product in " ".join(words) for task in tasks for words in task.commands.run if helm.installation(words) is None)


def _made_earlier(release: Rendering, earlier: Sequence[Rendering], tasks: Sequence[Task], context: Context) -> Iterator[ObjectKey]:
    """A copy keeps the annotations by which Helm knows the objects of a release."""
    if release.installation.takes_ownership:
        return
    key_of_release = release.installation.key
    on_k3s = read_cluster(context, "source")
    for key in carried_settings(tasks).intersection(release.owned):
        if key not in on_k3s or helm.release_in(ObjectMeta(on_k3s[key]).annotations) != key_of_release:
            yield key
    applied = (manifest for manifest in applied_documents(tasks, context.plan.home) if "kind" in manifest and value_at(manifest, "metadata.name"))
    made = set(map(ObjectKey.of, applied))
    made.update(*(other.owned for other in earlier if other.installation.key != key_of_release))
    yield from made.intersection(release.owned)
