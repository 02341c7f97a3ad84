"""What a rehearsal runs: its home, its plan and its subjects."""

import json
import shutil
from collections.abc import Collection, Iterator, Mapping
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from portkey_migrate.commands.session.init import SIMULATION
from portkey_migrate.core.errors import Usage
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.plan import Plan, PlatformNames
from portkey_migrate.core.model.relocation import Destination
from portkey_migrate.core.model.tasks import FREE_K3S_DISKS
from portkey_migrate.core.model.ways import DISK
from portkey_migrate.core.plan import document
from portkey_migrate.core.plan.times import next_opening
from portkey_migrate.journal import read, state_files
from portkey_migrate.machines.proxmox import snapshots as proxmox_snapshots
from portkey_migrate.moves import kinds, methods, registry
from portkey_migrate.moves.state_machines.lifecycle import Lifecycle

# ---- the plan and the journal ----


def read_subjects(state: Path) -> dict[str, Any]:
    """All subjects of the journal; {} if there is no journal yet."""
    snapshot = read.load(state, page=None)
    return {one.id: one for one in snapshot.subjects} if snapshot is not None else {}


def lifecycle(subject: str) -> Lifecycle:
    """All states of a subject's kind."""
    return kinds.lifecycle(subject.partition("/")[0], "")


def destination_of(plan: Plan, subject: str) -> Destination | None:
    """Where a relocation takes the volumes of an app; None for any other subject."""
    task = plan.tasks.get(subject.removeprefix("task/")) if subject.startswith("task/") else None
    return task.destination if task is not None else None


def last_state(plan: Plan, subject: str) -> str:
    """Where a rehearsal ends. The first Talos node waits in `installed` for the bootstrap, so for a node the plan says it."""
    items = (item for phase in plan.phases for row in phase.items for item in row if item.subject == subject and subject.startswith("node/"))
    return next((item.to for item in items), lifecycle(subject).gates[-1])


def moving_subjects(state: Path) -> set[str]:
    """Subjects with an unfinished transition."""
    snapshot = read.load(state, page=None)
    return {move.transition.subject for move in snapshot.open} if snapshot is not None else set()


def prerequisites(plan: Plan, subject: str) -> list[tuple[str, str]]:
    """(subject, state) of everything that must move before the subject, in order.

    In the plan, earlier phases take the VM snapshots that every app with data requires.
    """
    method = methods.METHODS.get(plan.method_of(subject))
    has_data = method is not None and method.kind == "app" and method.guarantee.data != "none"
    snapshots = [f"task/{task.name}" for task in plan.tasks.values() if task.method == proxmox_snapshots.VM_SNAPSHOTS_TASK.name] if has_data else []
    out: dict[str, str] = dict.fromkeys(snapshots, "done")

    def add(id_: str) -> None:
        kind, _, name = id_.partition("/")
        entry: Any = plan.apps.get(name) if kind == "app" else plan.tasks.get(name) if kind == "task" else None
        for need in entry.needs if entry is not None else ():
            add(need.subject)
            out[need.subject] = need.state

    add(subject)
    return list(out.items())


def window_opens(plan: Plan, subject: str, now: float) -> float | None:
    """When the window of an app opens next; None if it is open or the app has none."""
    app = plan.apps.get(subject.partition("/")[2])
    if app is None or app.window is None:
        return None
    opening = next_opening(app.window, plan.timezone, datetime.fromtimestamp(now, UTC))
    return opening.timestamp() if opening is not None else None


def refusing_checks(error: dict[str, Any]) -> list[str]:
    """The check that an error names, at the beginning or after the name of a step."""
    if error.get("check"):
        return [str(error["check"])]
    return [part for part in str(error.get("what", "")).replace("\n", " ").split(": ") if part in registry.CHECKS][:1]


# ---- the operator's own clusters ----
# `migrate init` has described them for the lab (`planning/for_the_lab/simulation.py`).


def own_world(state: Path | None) -> str:
    """The file with the description; "" if `migrate init` has not written one."""
    file = state / SIMULATION if state is not None else None
    return str(file.absolute()) if file is not None and state_files.is_there(file) else ""


def is_own_home(facts: Mapping[str, Any]) -> bool:
    return "simplified" in facts


def left_out(facts: Mapping[str, Any], apps: Collection[str] = ()) -> dict[str, str]:
    """The subjects of the plan that this world does not have, each with the reason. `apps`: those of the plan, for a rehearsal of all."""
    absent = [name for name in apps if name not in {*facts["apps"], *facts.get("together", ())}]
    if apps and len(absent) == len(apps) and not is_own_home(facts):
        why = "`migrate init` says which parts of your clusters it cannot simulate"
        raise Usage(f"the simulated clusters ({facts['name']}) have no app of this plan", why=why, hint="migrate init")
    why = "the last `migrate init` found no app of this name" if is_own_home(facts) else "the simulated clusters have no app of this name"
    return {f"app/{name}": why for name in absent} | dict(facts.get("not-simulated") or {})


def apps_with_disks(plan: Plan) -> dict[str, str]:
    """The apps that no world can move, each with the reason."""
    names = (name for name, app in plan.apps.items() if any(volume.way == DISK for volume in app.volumes.values()))
    return {f"app/{name}": "the lab has no data disks, which the way `disk` needs" for name in names}


def relocations_without_app(plan: Plan, apps: Collection[str]) -> dict[str, str]:
    """The relocations of other apps than these, each with the reason."""
    of_tasks = {name: task.destination.app for name, task in plan.tasks.items() if task.destination is not None}
    return {f"task/{name}": f"{app} is not simulated" for name, app in of_tasks.items() if app not in apps}


def differences_from_own_home(facts: Mapping[str, Any], left_out: Mapping[str, str]) -> dict[str, Any]:
    """What the document of a rehearsal says about a world that differs from the plan, or stands for a real home."""
    is_own = {"simplified": list(facts["simplified"])} if is_own_home(facts) else {}
    return is_own | ({"not_simulated": dict(left_out)} if left_out or is_own else {})


# ---- the plan without the apps that the lab lacks ----

#: Keys of a cluster that do not apply: the lab has Argo CD and ingress-nginx where their charts put them.
_PLACES = ("argocd-namespace", "ingress-service")


def names_other_places(plan: Plan) -> bool:
    """Whether the plan has Argo CD or ingress-nginx in another place than the lab."""
    places = {(names.argocd_namespace, names.ingress_service) for names in (plan.source.names, plan.target.names, PlatformNames())}
    return len(places) > 1


def write_world_plan(home: Path, into: Path, apps: Collection[str], left_out: Collection[str] = (), *, rolls_back: bool = False) -> Path:
    """Copies the plan to `into` without apps that are not in `apps`.

    `left_out`: other subjects to leave out. `rolls_back`: also without everything from the point of no return.
    """
    shutil.rmtree(into, ignore_errors=True)
    phases = into / "phases"
    phases.mkdir(parents=True)
    for entry in home.iterdir():
        if entry.name not in ("phases", "state"):
            (into / entry.name).symlink_to(entry)
    empty = dict[str, dict[str, str]]()  # phase without items → what it needs, which the next ones need instead
    for file in sorted((home / "phases").glob("[!.]*.y*ml")):
        content = document.read(str(file), file.read_bytes()).value
        if file.stem == "apps":
            content["apps"] = {name: _simulated_app(entry, apps, left_out) for name, entry in content["apps"].items() if name in apps}
        elif file.stem == "migration":
            content["nodes"] = {name: entry for name, entry in (content.get("nodes") or {}).items() if f"node/{name}" not in left_out}
            if "task/vm-snapshots" in left_out:
                content["source"].pop("vms", None)
            for side in ("source", "target"):
                content[side] = {key: value for key, value in content[side].items() if key not in _PLACES}
        elif "do" in content:
            rows = [list(_simulated(row if isinstance(row, list) else [row], apps, left_out)) for row in content["do"]]
            final = next((n for n, row in enumerate(rows) if any(item.get("task") == FREE_K3S_DISKS for item in row)), None) if rolls_back else None
            content["do"] = [row for row in rows[:final] if row]
            needs = content.get("needs", {})
            content["needs"] = {name: state for need in needs for name, state in empty.get(need, {need: needs[need]}).items()}
            if not content["do"]:
                empty[f"phase/{file.stem}"] = content["needs"]
                continue
        (phases / file.name).write_text(json.dumps(content), encoding="utf-8")  # JSON is YAML
    return into


def _simulated_app(entry: Mapping[str, Any], apps: Collection[str], left_out: Collection[str]) -> dict[str, Any]:
    """The entry of an app. A machine that is not simulated cannot get its USB device."""
    simulated = _without_absent_needs(entry, apps)
    if f"node/{value_at(entry, 'usb.node')}" in left_out:
        del simulated["usb"]
    return simulated


def _simulated(row: list[dict[str, Any]], apps: Collection[str], left_out: Collection[str]) -> Iterator[dict[str, Any]]:
    for item in row:
        if item.get("app", "") in ("", *apps) and not any(f"{kind}/{item[kind]}" in left_out for kind in ("node", "task") if kind in item):
            yield _without_absent_needs(item, apps)
        elif item.get("task") == "begin-downtime":  # the apps wait for it, but its checks are about machines
            yield {**item, "ask": "Stop all apps?"}


def _without_absent_needs(entry: Mapping[str, Any], apps: Collection[str]) -> dict[str, Any]:
    needs = {subject: state for subject, state in entry.get("needs", {}).items() if not subject.startswith("app/") or subject[4:] in apps}
    return {**entry, "needs": needs} if "needs" in entry else dict(entry)
