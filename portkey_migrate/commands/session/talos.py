"""`migrate talos`, and the end of `migrate finish`: writes the files with which the owner runs the machines without `migrate`."""

import os
import shlex
from collections.abc import Iterator, Sequence
from pathlib import Path

from portkey_migrate.commands.report.talos import README, TalosFilesPage
from portkey_migrate.commands.session.connections import Connections
from portkey_migrate.commands.session.generated_files import write_unless_edited
from portkey_migrate.core.errors import Usage
from portkey_migrate.core.model import Plan
from portkey_migrate.core.syncing import replace_file
from portkey_migrate.core.templates import render
from portkey_migrate.machines.talos.discovery import CONTROL_PLANE
from portkey_migrate.machines.talos.patch_files import Machine, new_machines, patch_files, recorded_machines
from portkey_migrate.moves.subjects.subjects import Subjects
from portkey_migrate.systems.talos.client_files import certificate_ends, with_endpoints
from portkey_migrate.systems.talos.configuration import installer_of
from portkey_migrate.systems.talos.documents import SCHEMATIC
from portkey_migrate.systems.talos.talosctl import SECRETS, TALOSCONFIG

FOLDER = "talos/machines"
_TEMPLATE = Path(__file__).with_name("talos_readme.md.jinja")


def write(subjects: Subjects, connections: Connections, state: Path) -> TalosFilesPage | None:
    """Needs no cluster. None: `migrate` has made the configuration of no machine that runs Talos."""
    plan = subjects.plan
    changes = (row.change for row in subjects.journal.sent_rows() if row.change is not None and row.done_at is not None)
    machines = [machine for machine in recorded_machines(changes, plan) if subjects.reached(f"node/{machine.setup.name}", "installed")]
    folder = (Path(plan.home) if connections.name == "real" else state) / FOLDER  # the machines of a rehearsal are not the owner's
    return write_folder(folder, machines, plan, connections.settings.credentials(plan.name))


def write_folder(folder: Path, machines: Sequence[Machine], plan: Plan, credentials: Path) -> TalosFilesPage | None:
    """Writes the patches and their page, and sets the endpoints of the `talosconfig` in `credentials`."""
    generated = [machine for machine in machines if not machine.setup.own]
    if not generated:
        return None
    new, endpoints = new_machines(generated, plan), [machine.setup.ip for machine in machines if machine.setup.role == CONTROL_PLANE]
    readme = render(
        _TEMPLATE,
        {"relative": lambda path: os.path.relpath(Path(path).resolve(), folder.resolve())},
        machines=generated,
        new=new,
        endpoints=endpoints,
        credentials=_for_any_user(credentials),
        ends=certificate_ends(credentials),
        installers={machine.setup.name: installer_of(plan.nodes[machine.setup.name], plan) for machine in generated},
        boards=[machine.setup.name for machine in generated if plan.nodes[machine.setup.name].board],
        schematic=Path(plan.home, SCHEMATIC),
    )
    texts = {README: readme, **patch_files(generated, new)}
    try:
        written = write_unless_edited(folder, texts)
        if talosconfig := with_endpoints(credentials / TALOSCONFIG, endpoints):
            replace_file(credentials / TALOSCONFIG, talosconfig.encode())
    except OSError as error:
        raise Usage(f"{error.filename or folder} cannot be written: {error.strerror}", why="the files are incomplete", hint="migrate talos") from None
    return TalosFilesPage(str(folder), list(texts), written.changed, written.removed, [*written.notes(FOLDER), *_gaps(machines, credentials)])


def _gaps(machines: Sequence[Machine], credentials: Path) -> Iterator[str]:
    """What the owner needs besides the written files, and does not have."""
    for setup in (machine.setup for machine in machines if machine.setup.own):
        yield f"{setup.name} gets no files, because it has your own configuration"
    needed = dict.fromkeys((credentials / SECRETS, *(Path(patch) for machine in machines for patch in machine.setup.patches)))
    yield from (f"The commands need {file}, which does not exist" for file in needed if not file.is_file())


def _for_any_user(folder: Path) -> str:
    """A word for the shell that also works on the owner's next computer."""
    return f"~/{shlex.quote(str(folder.relative_to(Path.home())))}" if folder.is_relative_to(Path.home()) else shlex.quote(str(folder))
