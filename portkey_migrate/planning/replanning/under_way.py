"""What `migrate init` proposes once apps or machines have moved: entries for new apps, and an order for what has not begun."""

from collections.abc import Sequence
from dataclasses import replace

from portkey_migrate.moves.order.needs import Needs
from portkey_migrate.planning.files.files import app_entry, phase_files
from portkey_migrate.planning.files.phases import phase_of_apps, phases_of_waves
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.order.order import search_for
from portkey_migrate.planning.order.search import Wave
from portkey_migrate.planning.replanning.phase_texts import PhaseText, read_phases
from portkey_migrate.planning.replanning.versions import APPS, Version, Versions


def for_new_apps(home: Home, versions: Versions) -> list[PhaseText]:
    """A phase with the apps that the owner's order lacks; none if it has all. An app that the owner has taken out of it stays out."""
    planned = {*versions.owners.subjects, *versions.wrote.subjects}
    apps = [app.name for app in home.apps if f"app/{app.name}" not in planned]
    return [replace(phase, name="") for phase in read_phases(phase_files([phase_of_apps(home, apps)] if apps else []))]


def new_entries(home: Home, versions: Versions) -> Version:
    lines = [line for app in home.apps if app.name not in versions.owners.apps for line in app_entry(home, app)]
    return Version({APPS: "".join(f"{line}\n" for line in ("apps:", *lines))})


def with_order_of_the_rest(proposed: Version, home: Home, versions: Versions, needs: Needs) -> Version:
    """`needs`: of both clusters as they are, and of a plan with all apps. The roles of the machines stay."""
    machines = [machine.name for machine in home.machines if machine.name in needs.plan.nodes and f"node/{machine.name}" not in versions.begun]
    preferred = search_for(home.assignment, [app for app in home.apps if app.workloads], home.proposals, {})
    turns = {subject: turn for turn, subject in enumerate(versions.owners.subjects)}
    apps = [app for app in dict.fromkeys([*preferred.apps, *needs.apps]) if app in needs.apps]
    apps.sort(key=lambda app: (f"app/{app}" not in versions.begun, turns.get(f"app/{app}", len(turns))))
    search = replace(preferred, needs=needs, machines=machines, apps=apps, first_apps=())
    waves = [Wave(wave.machines, _not_begun(wave.apps, versions)) for wave in search.order().waves]
    without_workloads = [app.name for app in home.apps if app.name not in needs.apps and app.name not in versions.owners.apps]
    phases = phases_of_waves(home, [Wave((), tuple(without_workloads)), *waves])
    return Version({**proposed.texts, **phase_files(phases)})


def _not_begun(apps: Sequence[str], versions: Versions) -> tuple[str, ...]:
    return tuple(app for app in apps if f"app/{app}" not in versions.begun)
