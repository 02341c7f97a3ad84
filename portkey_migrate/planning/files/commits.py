"""The changes in Git without which a check will refuse an app. `migrate init` names them, and gives most a task."""

from collections.abc import Iterator
from datetime import UTC, datetime
from typing import NamedTuple

from portkey_migrate.apps.gitops.argocd.applications import applications_of_apps, generator_of, in_git, is_automated, tolerates_pause
from portkey_migrate.apps.gitops.argocd.checks import reverts_pause
from portkey_migrate.apps.volsync import uses_restic
from portkey_migrate.data.backups import KEEPS, keeps_enough
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.platform.gitops import applications_with_backups

#: From here the runs of a schedule are counted, so that the same cluster always gives the same plan.
_ANY_DAY = datetime(2026, 1, 1, tzinfo=UTC)


class Commit(NamedTuple):
    change: str
    task: str = ""  # waits for it, and prints its lines; "": only the check of each app does
    check: str = ""


def needed_commits(home: Home) -> Iterator[Commit]:
    objects = home.assignment.objects
    applications = {key.name: objects[key] for key in applications_of_apps(home.assignment, set())}
    generators = {key.name: objects[key] for key in home.assignment.index.of_kind("ApplicationSet")}
    generator_by_application = {name: generators[owner] for name, found in applications.items() if (owner := generator_of(found)) in generators}
    if not all(tolerates_pause(generator, name) for name, generator in generator_by_application.items()):
        reverting = [name for name, generator in generators.items() if not tolerates_pause(generator)]  # the task waits for all of them
        change = f"let these ApplicationSets ignore /spec/syncPolicy of their Applications, or they restart a stopped app: {', '.join(reverting)}"
        yield Commit(change, "argocd-tolerates-a-pause", "applicationsets-tolerate-a-pause")
    for parent in (parent for parent in home.source.all("Application") if in_git(parent, "Application")):
        if any(is_automated(found) and reverts_pause(parent, name) for name, found in applications.items()):
            name = parent["metadata"]["name"]
            change = f"let Application {name} ignore /spec/syncPolicy/automated of its Applications, or it restarts a stopped app"
            yield Commit(change, "root-tolerates-a-pause", "parent-applications-tolerate-a-pause")
    backups = (key for app in home.assignment.apps.values() for key in app.of_kind("ReplicationSource") if uses_restic(objects[key]))
    if few := sorted({f"{key.namespace}/{key.name}" for key in backups if not keeps_enough(objects[key], _ANY_DAY).passes}):
        yield Commit(f"let these ReplicationSources retain {KEEPS} backups: {', '.join(few)}", "source-renders-retain", "retain-is-rendered")
    on_talos = {found["metadata"]["name"]: found for found in home.on_talos.all("Application")}
    if restoring := [name for name, found in applications.items() if in_git(on_talos.get(name, found), "ReplicationDestination")]:
        yield Commit(f"take the ReplicationDestinations out of these Applications, or Talos restores old backups: {', '.join(restoring)}")
    if sharing := ", ".join(key.name for key in applications_with_backups(home)):
        change = "in a branch that only Talos follows, give the backups of these Applications another RESTIC_REPOSITORY"
        yield Commit(f"{change}, or the first backup on Talos deletes the last one from K3s: {sharing}")
