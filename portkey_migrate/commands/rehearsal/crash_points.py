"""`--kill`: kills `migrate` at every crash point. Each time the end result must be the same as without it.

To save time, most kills are simulated: a new lab starts from the copy that was taken at a crash point, and the command runs again there.
Its result is compared with the uninterrupted run at the end of the same transition. Some crash points also get a real SIGKILL and a run to the
end. That run starts from a checkpoint before the subject's move, or before its rollback.

After a kill in a relocation, the operator also turns round: `rollback` follows a killed `advance`, and `advance` a killed `rollback`.
"""

import random
import shutil
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from portkey_migrate.commands.rehearsal import processes, run, subjects
from portkey_migrate.commands.rehearsal.run import RehearsalRequest, RunningRehearsal
from portkey_migrate.commands.rehearsal.sampling import EVERYTHING, Sample
from portkey_migrate.commands.session.plan_files import load_plan
from portkey_migrate.core.errors import Usage
from portkey_migrate.core.hints import arguments
from portkey_migrate.core.model import API_VERSION
from portkey_migrate.journal import read
from portkey_migrate.journal.queries import ReadOnlyJournal
from portkey_migrate.lab import copies
from portkey_migrate.lab.world import Simulation

KILLS_BY_METHOD = {"stateless": 8, "handover": 24}
SAMPLED_POINTS, SAMPLED_KILLS = 6, 1  # in a sample, for each direction
STABLE_STATES = frozenset({"planned", "prepared", "routed", "protected", "committed", "todo", "done"})


@dataclass
class Tally:
    """The key `crashes` of a Rehearsal."""

    points: int = 0
    recovered: int = 0
    parked: int = 0
    double_effects: int = 0
    by_sigkill: int = 0
    failed: list[str] = field(default_factory=list)

    def add_failure(self, point: str, reason: str, command: str) -> None:
        self.failed.append(f"{point}: {reason}; again: {command}")

    def document(self, undisturbed: dict[str, Any], options: dict[str, Any], start: float) -> dict[str, Any]:
        """The document of the undisturbed run, with the verdict of all runs."""
        reasons = [*undisturbed.get("reasons", []), *(f"crash point {failure}" for failure in self.failed)]
        return {
            **undisturbed, "apiVersion": API_VERSION, "kind": "Rehearsal", "request": options, "verdict": "not-clean" if reasons else "clean",
            "reasons": reasons, "crashes": dict(self.__dict__), "wall_seconds": round(time.perf_counter() - start, 3),
        }  # fmt: skip


@dataclass(frozen=True)
class Point:
    """One crash point of the recorded run."""

    n: int
    what: str
    copy: Path
    argv: tuple[str, ...]  # the command that ran
    command: int  # its number in the run

    def name(self, direction: str) -> str:
        return f"{self.n}" if direction == "forward" else f"{direction}-{self.n}"


class Checkpoint:
    """A rehearsal between two commands. Several runs can go on from it, without repeating the commands before it."""

    def __init__(self, rehearsal: RunningRehearsal, copy: Path) -> None:
        rehearsal.lab.ask("save", path=str(copy))
        self.points = len(rehearsal.lab.ask("points"))  # a new lab counts its crash points from 1 again
        self.copy = copy
        self._rehearsal = replace(rehearsal, commands=[*rehearsal.commands], followed=[*rehearsal.followed], dead_ends=[*rehearsal.dead_ends])
        self._lab_folder = Path(rehearsal.lab.path).parent
        # Those of a new lab would also name a cluster that `migrate` has created, and has to find by itself.
        self._settings = {name: (self._lab_folder / name).read_text() for name in ("kubeconfig", "settings.yaml")}
        self._has_rollback_reference = (rehearsal.scratch / "before").exists()

    @contextmanager
    def resumed(self, folder: Path) -> Iterator[RunningRehearsal]:
        """The rehearsal in a new lab. Its verdict includes the commands before the checkpoint."""
        earlier = self._rehearsal
        with continued(self.copy, earlier.request, earlier.home, folder) as rehearsal:
            lab_folder = Path(rehearsal.lab.path).parent
            for name, text in self._settings.items():
                (lab_folder / name).write_text(text.replace(str(self._lab_folder), str(lab_folder)))
            if self._has_rollback_reference:
                shutil.copytree(earlier.scratch / "before", folder / "before", dirs_exist_ok=True)
            rehearsal.commands += earlier.commands
            rehearsal.followed += earlier.followed
            rehearsal.dead_ends += earlier.dead_ends
            yield rehearsal


@dataclass
class RecordedRun:
    """One recorded run with its crash points."""

    name: str  # "forward", or "back": a rollback from routed
    request: RehearsalRequest
    points: list[Point]
    ends: dict[int, Path]  # transition → the first copy in which it has ended
    reached_states: dict[int, str]
    begun_by: dict[int, int]  # transition → the command that began it
    final: Path  # the copy from the end of the run
    checkpoints: dict[str, Checkpoint]  # direction → where it begins


def rehearse(request: RehearsalRequest, kill: str, home: Path, scratch: Path, sample: Sample = EVERYTHING) -> dict[str, Any]:
    """The document of a rehearsal with kills. `sample`: runs only a part of them."""
    start, tally = time.perf_counter(), Tally()
    document = kill_all(request, home, scratch, tally, sample) if kill == "all" else kill_at_point(request, kill, home, scratch, tally)
    return tally.document(document, {**request.options, "kill": kill}, start)


# ---- every crash point ----


def kill_all(request: RehearsalRequest, home: Path, scratch: Path, tally: Tally, sample: Sample) -> dict[str, Any]:
    first_document: dict[str, Any] = {}
    for direction in ("forward", "back"):
        recorded_run, document = record(direction, without_faults(request), home, scratch / direction)
        first_document = first_document or document
        if direction == "back" and document["blocked_by"]:
            break  # this subject cannot be rolled back from there
        references: dict[int, Path] = {}
        for point in sample.choose(recorded_run.points, SAMPLED_POINTS, f"points {direction}", kind=lambda one: one.what.partition(" ")[0]):
            tally.points += 1
            error = repeat_from_copy(recorded_run, point, home, scratch / direction, references, tally)
            error = error or turn_round(recorded_run, point, home, scratch / direction, tally)
            if error:
                tally.add_failure(f"{point.name(direction)} ({point.what})", error, repeat_command(request, point.name(direction)))
            else:
                tally.recovered += 1
        killed_points = points_to_kill(recorded_run, request.seed, KILLS_BY_METHOD.get(load_plan(home).method_of(request.subject), 8))
        for point in sample.choose(killed_points, SAMPLED_KILLS, f"deaths {direction}"):
            error = kill_and_repeat(recorded_run, point, scratch / direction, tally)
            if error:
                tally.add_failure(f"{point.name(direction)} ({point.what}) by SIGKILL", error, repeat_command(request, point.name(direction)))
    return first_document


def repeat_command(request: RehearsalRequest, point: str) -> str:
    return f"migrate rehearse {arguments(request.subject)} --seed {request.seed} --world {request.world} --kill {point}"


def without_faults(request: RehearsalRequest) -> RehearsalRequest:
    """Without random faults, so that each failure has one cause."""
    return replace(request, draws=False)


def request_for(direction: str, request: RehearsalRequest, home: Path) -> RehearsalRequest:
    """`back`: rolls an app back after users were switched over, and anything else from its last state."""
    if direction != "back":
        return request
    state = "routed" if request.subject.startswith("app/") else subjects.last_state(load_plan(home), request.subject)
    return replace(request, rollback_at=state)


def record(direction: str, request: RehearsalRequest, home: Path, scratch: Path) -> tuple[RecordedRun, dict[str, Any]]:
    """The uninterrupted run, with a copy of the simulation and the journal at each crash point of the subject's transitions."""
    start = time.perf_counter()
    request = request_for(direction, request, home)
    copies = scratch / "points"
    kind, name = request.subject.split("/", 1)
    with run.start_rehearsal(request, home, scratch / "state", scratch) as rehearsal:
        run_command = rehearsal.run_command

        def run_and_count(*argv: str) -> Any:
            first = len(rehearsal.lab.ask("points"))
            result = run_command(*argv)
            commands.extend([(argv, len(rehearsal.commands))] * (len(rehearsal.lab.ask("points")) - first))
            return result

        def begin(part: str) -> None:
            checkpoints[part] = Checkpoint(rehearsal, scratch / "checkpoints" / part)
            rehearsal.lab.ask("record", dir=str(copies))

        checkpoints: dict[str, Checkpoint] = {}
        commands: list[tuple[tuple[str, ...], int]] = []
        rehearsal.run_command = run_and_count  # type: ignore[method-assign] # counts the crash points of each command
        rehearsal.before_subject = lambda: begin("forward") if direction == "forward" else None
        rehearsal.before_rollback = lambda: begin("back")
        run.run_commands(rehearsal)
        rehearsal.lab.ask("record", dir="")
        document = run.result_document(rehearsal, start)
        rehearsal.lab.ask("save", path=str(scratch / "final"))
        recorded_points = rehearsal.lab.ask("points")
    points = [
        Point(data["n"], data["what"], copies / f"{data['n']:04d}", argv, command)
        for data, (argv, command) in zip(recorded_points, commands, strict=True)
        if (copies / f"{data['n']:04d}").exists() and argv[1:3] == (kind, name)  # tasks can run again while the app waits for its window
    ]
    ends: dict[int, Path] = {}
    begun_by: dict[int, int] = {}
    for point in points:
        for move in _transitions(point.copy, request.subject):
            begun_by.setdefault(move.id, point.command)
            if move.ended is not None:
                ends.setdefault(move.id, point.copy)
    points = [point for point in points if point.command in begun_by.values()]  # a command can be refused before a transition begins
    reached_states = {move.id: move.reaches for move in ReadOnlyJournal(scratch / "state").transitions(request.subject) if move.id in begun_by}
    return RecordedRun(direction, request, points, ends, reached_states, begun_by, scratch / "final", checkpoints), document


def _transitions(copy: Path, subject: str) -> Sequence[Any]:
    state = copy / "state"
    return ReadOnlyJournal(state).transitions(subject) if (state / "journal.db").exists() else []


def interrupted_transition(recorded_run: RecordedRun, point: Point) -> tuple[int, bool]:
    """(transition, True) that a kill at this point interrupts or prevents; at the end of a command, (the transition that has just ended, False)."""
    ended = {move.id for move in _transitions(point.copy, recorded_run.request.subject) if move.ended is not None}
    for id_, command in sorted(recorded_run.begun_by.items()):
        if id_ not in ended and command == point.command:
            return id_, True
    return max(ended), False


def repeat_from_copy(recorded_run: RecordedRun, point: Point, home: Path, scratch: Path, references: dict[int, Path], tally: Tally) -> str:
    """Repeats the command from the copy of a crash point. Returns how the result differs from the uninterrupted run; "" if it does not."""
    transition, unfinished = interrupted_transition(recorded_run, point)
    argv = point.argv
    if argv[0] == "advance":  # the command of the run may go on to later states
        argv = (*argv[:3], "--to", recorded_run.reached_states[transition])
    with continued(point.copy, recorded_run.request, home, scratch / "repeated") as rehearsal:
        lab, state = rehearsal.lab, rehearsal.state
        result = rehearsal.run_command(*argv) if unfinished else None
        if result is not None and result.code != 0:
            return f"`migrate {' '.join(argv)}` exited with {result.code}: {result.error.get('what') or result.err[-400:]}"
        of_journal = journal_difference(state, recorded_run.ends[transition])
        lab.ask("advance", seconds=run.SETTLE_SECONDS)
        verdict = lab.ask("verdict", request={"apps": run.apps_to_judge(rehearsal)})
        tally.double_effects += verdict["double_effects"]
        in_outage = recorded_run.reached_states[transition] not in STABLE_STATES
        reasons = data_errors(verdict) if in_outage else verdict["reasons"]
        if reasons or of_journal:
            return "; ".join(reasons) or of_journal
        if transition not in references:
            references[transition] = settled_copy(recorded_run.ends[transition], scratch / "references" / str(transition))
        return unexpected_differences(lab, references[transition])


def turn_round(recorded_run: RecordedRun, point: Point, home: Path, scratch: Path, tally: Tally) -> str:
    """Runs the opposite command from the copy of a crash point of a relocation. Returns what is wrong.

    A rollback that has begun has to end first, so the first `advance` may only end that.
    """
    start, subject = time.perf_counter(), recorded_run.request.subject
    if subjects.destination_of(load_plan(home), subject) is None:
        return ""
    with continued(point.copy, recorded_run.request, home, scratch / "turned") as rehearsal:
        if recorded_run.name == "forward":
            verb, goal = "rollback", subjects.lifecycle(subject).first
        else:
            verb, goal = "advance", subjects.lifecycle(subject).gates[-1]
        result = rehearsal.run_command(verb, *subject.split("/"))
        if verb == "advance" and result.code == run.ROLLED_BACK:
            rehearsal.followed.append(result)
            rehearsal.run_command(verb, *subject.split("/"))
        document = run.result_document(rehearsal, start)
        tally.double_effects += document["crashes"]["double_effects"]
        errors = list(document["reasons"])
        if (state := rehearsal.state_of(subject) or subjects.lifecycle(subject).first) != goal:
            errors.append(f"{subject} is {state}")
        if verb == "rollback":
            errors.append(unexpected_differences(rehearsal.lab, recorded_run.checkpoints["forward"].copy))
        return f"after `migrate {verb}`: {'; '.join(filter(None, errors))}" if any(errors) else ""


@contextmanager
def continued(copy: Path, request: RehearsalRequest, home: Path, folder: Path) -> Iterator[RunningRehearsal]:
    """A new lab that starts from a copy, with its journal."""
    state = run.empty_journal_folder(folder / "state")
    copies.unpack(copy, "state", state)
    with processes.lab(lambda: copies.load(copy), folder, state) as lab:
        copies.unpack(copy, "operator", Path(lab.path).with_name("operator"))
        yield RunningRehearsal(request, load_plan(home), home, state, folder, lab)


def data_errors(verdict: dict[str, Any]) -> list[str]:
    """What is wrong with the data. For a run that ends during an outage, when the app does not serve its users."""
    return [
        f"{app['name']}: {app['lost_writes']} writes lost, two writers for {app['double_writer_seconds']} s"
        for app in verdict["apps"]
        if app["lost_writes"] or app["double_writer_seconds"]
    ]


def settled_copy(copy: Path, folder: Path, change: Callable[[Simulation], None] = lambda _: None) -> Path:
    """Advances a copy until nothing changes any more, and saves it."""

    def make() -> Simulation:
        world = copies.load(copy)
        change(world)
        return world

    with processes.lab(make, folder, folder / "state") as lab:
        lab.ask("advance", seconds=run.SETTLE_SECONDS)
        lab.ask("save", path=str(folder), state=False)
    return folder


def unexpected_differences(lab: processes.Lab, expected: Path, *, except_field: str | None = None) -> str:
    found = lab.ask("differences", copy=str(expected))
    differences = [difference for difference in found if not difference["allowed_by"] and difference["field"] != except_field]
    return "; ".join(
        f"{difference['object']} {difference['field']}: {difference['before']} without the interruption, {difference['after']} with it"
        for difference in differences[:5]
    )


def journal_difference(state: Path, copy: Path) -> str:
    one, other = read.comparable_text(state), read.comparable_text(copy / "state")
    if one == other:
        return ""
    position = next((n for n, (a, b) in enumerate(zip(one, other, strict=False)) if a != b), min(len(one), len(other)))
    return f"the journal differs: …{one[max(0, position - 80) : position + 60]}… instead of …{other[max(0, position - 20) : position + 60]}…"


# ---- real kills ----


def points_to_kill(recorded_run: RecordedRun, seed: int, count: int) -> list[Point]:
    """Random crash points for real kills: half of `count` for each direction."""
    return random.Random(f"{seed}:sample:{recorded_run.name}").sample(recorded_run.points, min(len(recorded_run.points), (count + 1) // 2))  # noqa: S311 (repeatable by its seed)


def kill_and_repeat(recorded_run: RecordedRun, point: Point, scratch: Path, tally: Tally) -> str:
    """Kills `migrate` with SIGKILL at this point, repeats the command, and runs to the end. Returns what is wrong."""
    start = time.perf_counter()
    checkpoint = recorded_run.checkpoints[recorded_run.name]
    with checkpoint.resumed(scratch / "killed") as rehearsal:
        rehearsal.kill_at = point.n - checkpoint.points
        if recorded_run.name == "forward":
            run.move_subject(rehearsal)
        else:
            run.roll_back_subject(rehearsal)
        document = run.result_document(rehearsal, start)
        if not rehearsal.killed:
            return "the run did not reach this crash point"
        tally.by_sigkill += 1
        tally.double_effects += document["crashes"]["double_effects"]
        if document["verdict"] != "clean":
            return "; ".join(document["reasons"]) or str(document["blocked_by"])
        return journal_difference(rehearsal.state, recorded_run.final) or unexpected_differences(rehearsal.lab, recorded_run.final)


def kill_at_point(request: RehearsalRequest, kill: str, home: Path, scratch: Path, tally: Tally) -> dict[str, Any]:
    """Tests one crash point, with a simulated and with a real kill."""
    direction, _, number = kill.rpartition("-")
    hint = f"migrate rehearse {arguments(request.subject)} --kill all"
    if direction not in ("", "back") or not number.isdigit():
        raise Usage(f"{kill!r} is not a crash point", why="a point is `all`, a number, or back-NUMBER", hint=hint)
    recorded_run, document = record(direction or "forward", without_faults(request), home, scratch / "recorded")
    point = next((one for one in recorded_run.points if one.n == int(number)), None)
    if point is None:
        why = f"this run has {recorded_run.points[0].n} to {recorded_run.points[-1].n}" if recorded_run.points else "this run has none"
        raise Usage(f"there is no crash point {kill}", why=why, hint=hint)
    tally.points = 1
    for suffix, error in (
        ("", repeat_from_copy(recorded_run, point, home, scratch, {}, tally)),
        ("", turn_round(recorded_run, point, home, scratch, tally)),
        (" by SIGKILL", kill_and_repeat(recorded_run, point, scratch, tally)),
    ):
        if error:
            tally.add_failure(f"{kill} ({point.what}){suffix}", error, repeat_command(request, kill))
    tally.recovered = int(not tally.failed)
    return document
