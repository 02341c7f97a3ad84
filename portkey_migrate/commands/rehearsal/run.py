"""`migrate rehearse`: runs the real commands on the real plan in the lab, and judges the result by what users saw."""

import json
import re
import shutil
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from portkey_migrate.commands.rehearsal import lab_sockets, printed_commands, processes, repeated_advance, subjects
from portkey_migrate.commands.rehearsal.processes import CommandResult, Lab
from portkey_migrate.commands.session.plan_files import load_plan
from portkey_migrate.core.model import API_VERSION, App, Plan
from portkey_migrate.core.steps import Step
from portkey_migrate.inspection.nodes.waiting import unaccepted_waits
from portkey_migrate.journal import state_files
from portkey_migrate.journal.queries import ReadOnlyJournal
from portkey_migrate.lab import faults
from portkey_migrate.lab.worlds import catalog as worlds
from portkey_migrate.moves import kinds, methods
lazy from portkey_migrate.lab.scenarios import catalog as scenarios
lazy from portkey_migrate.lab.scenarios.scenario import Scenario
lazy from portkey_migrate.lab.world import Simulation

# ---- waits during an outage ----
# The lab sees that `migrate` waits, but only the events say for what.

#: The commands that report events.
_COMMANDS_WITH_EVENTS = ("advance", "rollback")


def event_options(argv: tuple[str, ...]) -> tuple[str, ...]:
    """The option that makes a command report its events as JSON."""
    return ("--events", "jsonl") if argv and argv[0] in _COMMANDS_WITH_EVENTS else ()


def waits_during_outages(commands: Iterable[CommandResult], subject: str) -> list[dict[str, Any]]:
    """Each wait of a subject during an outage: for what, at which step, how many seconds."""
    out: list[dict[str, Any]] = []
    for command in commands:
        waits: dict[str, str] = {}
        for event in _events(command.err):
            name = str(event.get("name", ""))
            if event.get("subject") != subject or "down" not in event:
                continue
            if event["event"] == "wait" and event.get("waits_for"):
                waits.setdefault(name, str(event["waits_for"]))
            elif event["event"] in ("step", "check") and name in waits:
                out.append({"what": waits.pop(name), "at": name, "seconds": round(float(event.get("took") or 0.0), 3)})
    return out


def _events(stderr: str) -> Iterable[dict[str, Any]]:
    """The events among the lines of stderr."""
    for line in stderr.splitlines():
        if line.startswith("{"):
            try:
                event = json.loads(line)
            except ValueError:  # the command was killed while it wrote this line
                continue
            if isinstance(event, dict) and "event" in event:
                yield event


# ---- the rehearsal ----

#: Seconds of the lab's time after which nothing changes any more, before two simulations are compared (Argo CD resyncs after 120 to 180 s).
SETTLE_SECONDS = 240.0
#: Seconds of the lab's time before the first command, in which users send requests to the source.
WARM_UP_SECONDS = 180.0
REFUSED, ROLLED_BACK, NEEDS_OPERATOR = REFUSALS = 3, 6, 7
OUTSIDE_WINDOW = "PKM-0330"
_KILL_INTERVAL = 0.02  # real seconds between two questions whether the lab holds a command at its crash point


@dataclass
class RehearsalRequest:
    """The options of one rehearsal."""

    subject: str
    seed: int = 1
    world: str = "portkey"
    to: str | None = None
    rollback_at: str | None = None
    scenario: str | None = None
    fault: str | None = None
    draws: bool = True  # adds random faults if no fault is given
    without: tuple[str, ...] = ()  # apps of the world that the lab does not create

    @property
    def options(self) -> dict[str, Any]:
        options = {"to": self.to, "rollback_at": self.rollback_at, "scenario": self.scenario, "fault": self.fault}
        return {key: value for key, value in options.items() if value is not None}


@dataclass
class RunningRehearsal:
    """A rehearsal that is running: its lab, its journal, and the commands so far."""

    request: RehearsalRequest
    plan: Plan
    home: Path
    state: Path  # the journal's folder
    scratch: Path  # output of the commands, copies and the lab's log; a temporary folder unless the caller gave one
    lab: Lab
    commands: list[CommandResult] = field(default_factory=list)
    blocked_by: list[str] = field(default_factory=list)
    refusal: str = ""  # what the check has found
    kill_at: int = 0  # kill the next command at this crash point
    killed: bool = False
    in_doubt: bool = False  # kill the next command while the result of its request is unknown
    stay_killed: bool = False  # do not repeat a killed command
    before_subject: Callable[[], Any] = lambda: None  # called before the subject's own transitions
    before_rollback: Callable[[], Any] = lambda: None  # called before its rollback
    other_apps: tuple[str, ...] = ()  # other apps that the verdict includes
    follows_advice: bool = False  # after a failure, the operator mends its cause and types the printed commands
    dead_ends: list[str] = field(default_factory=list)  # where those commands did not lead on
    followed: list[CommandResult] = field(default_factory=list)  # the failures after which they were typed

    @property
    def max_commands(self) -> int:
        """More commands would be a loop."""
        return 400 if moves_machines(self.request.subject) else 40

    def run_command(self, *argv: str) -> CommandResult:
        """Runs one command to its end. If it is killed at a crash point, runs it again."""
        while True:
            if len(self.commands) > self.max_commands:
                raise processes.LabEnded(f"the rehearsal has not ended after {self.max_commands} commands", why=" ".join(argv), hint="migrate lint")
            result = self._run_once([*argv, *event_options(argv), "-o", "json"])
            self.commands.append(result)
            if result.code != -9 or self.stay_killed:  # noqa: PLR2004 (killed)
                return result

    def _run_once(self, argv: list[str]) -> CommandResult:
        folder = self.scratch / "commands" / f"{len(self.commands) + 1:02d}"
        kills = not self.killed and (self.kill_at or self.in_doubt)
        if kills:
            self.lab.ask("stop-at", point=self.kill_at, in_doubt=self.in_doubt)
        command = processes.start(argv, self.home, self.state, self.lab.path, folder=folder)
        if not kills:
            return command.wait()
        while True:
            if self.lab.ask("held"):
                self.killed, self.in_doubt = True, False
                result = command.kill()
                self.lab.ask("let-go")
                return result
            ended_result = command.result_within(_KILL_INTERVAL)
            if ended_result is not None:
                return ended_result

    def state_of(self, subject: str) -> str:
        entry = subjects.read_subjects(self.state).get(subject)
        return entry.state if entry is not None else ""

    def advance(self, subject: str, to: str) -> bool:
        """Runs `advance` until the subject has reached a state, and waits for windows and soaks. Returns False if that failed."""
        command = ["advance", *subject.split("/", 1)]
        while self.state_of(subject) != to:
            previous_state = self.state_of(subject)
            # It stops at a gate by itself.
            result = self.run_command(*command) if to in subjects.lifecycle(subject).gates else self.run_command(*command, "--to", to)
            if result.code == 0:
                entry = subjects.read_subjects(self.state)[subject]
                if entry.soak_until is not None and entry.state != to:
                    self.lab.ask("advance", until=entry.soak_until.timestamp())
                elif entry.state == previous_state:
                    return False
                continue
            if result.error.get("code") == OUTSIDE_WINDOW and self._wait_for_window(subject):
                continue
            if self.follows_advice and result.code in REFUSALS and self._follow_advice(result):
                if subjects.lifecycle(subject).reached(self.state_of(subject), to):  # a printed command can go further
                    return True
                continue
            self.record_refusal(result)
            return False
        return True

    def _follow_advice(self, failure: CommandResult) -> bool:
        """Returns False at a dead end."""
        first = len(self.commands) - 1
        dead_end = printed_commands.follow(failure, self.run_command, lambda advice: self.lab.ask("mend", advice=advice))
        self.followed += self.commands[first:]
        self.dead_ends += [dead_end] if dead_end else []
        return not dead_end

    def roll_back(self, *options: str) -> bool:
        """Runs `rollback`. Returns False if it failed."""
        result = self.run_command("rollback", *self.request.subject.split("/", 1), *options)
        self.record_refusal(result)
        return result.code == 0

    def record_refusal(self, result: CommandResult) -> None:
        """Records which check refused, at the start (exit status 3) or during the move (6: rolled back; 7: needs the operator)."""
        if result.code in REFUSALS:
            reason = {REFUSED: "what", ROLLED_BACK: "why"}.get(result.code, "") if self.request.scenario or result.code == REFUSED else ""
            self.blocked_by = subjects.refusing_checks(result.error) or ([str(result.error.get(reason, ""))] if reason else [])
            self.refusal = str(result.error.get("what", "")) if self.blocked_by else ""

    def _wait_for_window(self, subject: str) -> bool:
        window_start = subjects.window_opens(self.plan, subject, self.lab.ask("stats")["now"])
        if window_start is None:
            return False
        self.lab.ask("advance", until=window_start)
        for task, _ in subjects.prerequisites(self.plan, subject):  # the wait may have made its result too old
            if task.startswith("task/"):
                self.run_command("advance", *task.split("/", 1))
        return True

    def move_prerequisites(self) -> bool:
        """Moves everything that the subject needs. Before a node, that is everything above it in the plan."""
        if self.request.subject.startswith("node/"):
            return repeated_advance.advance_to(self, self.request.subject)
        return all(self.advance(subject, to) for subject, to in subjects.prerequisites(self.plan, self.request.subject))


def moves_machines(subject: str) -> bool:
    """Then the rehearsal begins on K3s alone, runs the plan, and is about all apps."""
    return subject == "all" or subject.startswith("node/")


def journal_folder(home: Path, world: str, seed: int) -> Path:
    """`state/lab/WORLD-SEED` next to the plan, never the real journal."""
    return home / "state" / "lab" / f"{Path(world).stem}-{seed}"


def empty_journal_folder(folder: Path) -> Path:
    """An empty folder for the journal. Removes the journal of an earlier rehearsal."""
    lab_sockets.refuse_running(folder)
    state_files.refuse_linked_folder(folder)  # else the folder behind the link would be emptied
    if folder.exists():
        shutil.rmtree(folder)
    folder.mkdir(mode=0o700, parents=True)
    return folder


def build_world(request: RehearsalRequest, calls: int) -> Simulation:
    """The simulation with its scenario and faults. Runs in the lab's process."""
    world = worlds.make(request.world, request.seed, without=request.without)
    if request.fault:
        world.faults.planned = [faults.parse_fault(request.fault)]
    elif request.draws and not request.scenario:
        world.faults.planned = faults.draw_faults(world.rng("faults"), calls)
    if request.scenario and not _is_applied_later(scenarios.registry()[request.scenario]):
        scenarios.apply(world, request.scenario, request.subject.partition("/")[2])
    return world


def _is_applied_later(scenario: Scenario) -> bool:
    """Instead of before the first command: in a state of the subject, or when its node is next in the plan."""
    return bool(scenario.after) or scenario.subject == "node"


def run_rehearsal(request: RehearsalRequest, home: Path, state: Path, scratch: Path) -> dict[str, Any]:
    """Runs one rehearsal from the first command to the verdict."""
    start = time.perf_counter()
    with start_rehearsal(request, home, state, scratch) as rehearsal:
        run_commands(rehearsal)
        return result_document(rehearsal, start)


@contextmanager
def start_rehearsal(request: RehearsalRequest, home: Path, state: Path, scratch: Path) -> Iterator[RunningRehearsal]:
    """Starts the lab. No command has run yet."""
    plan = load_plan(home)
    calls = expected_calls(plan, request.subject)
    empty_journal_folder(state)
    with processes.lab(lambda: build_world(request, calls), scratch, state) as lab:
        yield RunningRehearsal(request, plan, home, state, scratch, lab)


def expected_calls(plan: Plan, subject: str) -> int:
    """Steps of the subject and of what it needs. Random faults are spread over them."""
    steps = 0
    for name in plan.subjects() if subject == "all" else (subject, *(need for need, _ in subjects.prerequisites(plan, subject))):
        entry, method = plan.entry(name), methods.method_for(plan.method_of(name), plan.strategy)
        if entry is not None and method is not None:
            recipe = kinds.typical_recipe(method, entry)
            steps += sum(isinstance(item, Step) for items in recipe.values() for item in items)
    return steps or 1


def run_commands(rehearsal: RunningRehearsal, *, warm_up: bool = True) -> None:
    """Moves what the subject needs, and then the subject."""
    if warm_up:
        rehearsal.lab.ask("advance", seconds=WARM_UP_SECONDS)
    if not rehearsal.move_prerequisites():
        return
    rehearsal.before_subject()
    move_subject(rehearsal)


def move_subject(rehearsal: RunningRehearsal) -> None:
    """Moves the subject to the requested state, and rolls it back if that was requested."""
    request = rehearsal.request
    lifecycle = subjects.lifecycle(request.subject)
    goal = request.rollback_at or request.to or lifecycle.gates[-1]
    if request.scenario is not None and not apply_scenario(rehearsal):
        return
    if request.rollback_at is not None and not save_rollback_reference(rehearsal, request.rollback_at):
        return
    if not repeated_advance.advance_subject(rehearsal, request.subject, goal):
        return
    if request.rollback_at is not None:
        rehearsal.before_rollback()
        roll_back_subject(rehearsal)


def roll_back_subject(rehearsal: RunningRehearsal) -> None:
    lifecycle = subjects.lifecycle(rehearsal.request.subject)
    rehearsal.roll_back(*(["--to", lifecycle.first] if rehearsal.request.rollback_at == lifecycle.prepared else []))


def apply_scenario(rehearsal: RunningRehearsal) -> bool:
    """Applies a scenario that comes after the first command. Returns False if the run ends there."""
    scenario = scenarios.registry()[str(rehearsal.request.scenario)]
    rehearsal.follows_advice = scenario.can_be_mended
    if not _is_applied_later(scenario):
        return True
    if scenario.after and not repeated_advance.advance_subject(rehearsal, rehearsal.request.subject, scenario.after):
        return False
    rehearsal.lab.ask("scenario", name=scenario.name, app=rehearsal.request.subject.partition("/")[2])
    if scenario.then == "rollback":
        rehearsal.roll_back("--to", subjects.lifecycle(rehearsal.request.subject).first)
        return False
    return True


def save_rollback_reference(rehearsal: RunningRehearsal, state: str) -> bool:
    """Saves a copy in the state to which the subject will be rolled back."""
    subject = rehearsal.request.subject
    rollback_state = state_after_rollback(subject, state)
    if rollback_state != subjects.lifecycle(subject).first and not rehearsal.advance(subject, rollback_state):
        return False
    rehearsal.lab.ask("advance", seconds=SETTLE_SECONDS)
    rehearsal.lab.ask("save", path=str(rehearsal.scratch / "before"), state=False)
    return True


def state_after_rollback(subject: str, state: str) -> str:
    """Where the rehearsal's rollback from a state ends: from `prepared` it continues to the first state."""
    lifecycle = subjects.lifecycle(subject)
    return lifecycle.first if state == lifecycle.prepared else lifecycle.rollback_state


def expected_state(rehearsal: RunningRehearsal) -> str:
    """The expected state of the subject at the end."""
    request, lifecycle = rehearsal.request, subjects.lifecycle(rehearsal.request.subject)
    if request.scenario is not None and scenarios.registry()[request.scenario].then == "rollback":
        return lifecycle.first
    if request.rollback_at is not None:
        return state_after_rollback(request.subject, request.rollback_at)
    return request.to or lifecycle.gates[-1]


def apps_to_judge(rehearsal: RunningRehearsal) -> list[dict[str, Any]]:
    """The subject and the apps that it needs."""
    entries = subjects.read_subjects(rehearsal.state)
    destination = subjects.destination_of(rehearsal.plan, rehearsal.request.subject)
    names = [
        *([f"app/{destination.app}"] if destination is not None else []),
        *rehearsal.other_apps,
        *(f"app/{name}" for name in rehearsal.plan.apps if moves_machines(rehearsal.request.subject)),
        rehearsal.request.subject,
        *(need for need, _ in subjects.prerequisites(rehearsal.plan, rehearsal.request.subject)),
    ]
    out = []
    for subject in dict.fromkeys(name for name in names if name.startswith("app/")):
        app = rehearsal.plan.apps[subject.partition("/")[2]]
        state = entries[subject].state if subject in entries else subjects.lifecycle(subject).first
        out.append(app_to_judge(app, state) | _after_relocations(rehearsal, app.name, entries) | {"may_wait": _may_wait(rehearsal, app.name)})
    return out


def _may_wait(rehearsal: RunningRehearsal, app: str) -> bool:
    """Whether the rehearsal drains machines, and the plan accepts that this leaves the app without a node."""
    plan = rehearsal.plan
    return moves_machines(rehearsal.request.subject) and any(not unaccepted_waits(plan, node, [app], app, app) for node in plan.nodes)


def _after_relocations(rehearsal: RunningRehearsal, app: str, entries: dict[str, Any]) -> dict[str, Any]:
    """The fences that the app's relocations keep for a rollback. If the subject is one of them, also the machine that has the volumes now."""
    done = (subject for subject, entry in entries.items() if entry.state == "done")
    destinations = {subject: found for subject in done if (found := subjects.destination_of(rehearsal.plan, subject)) and found.app == app}
    journal = ReadOnlyJournal(rehearsal.state)
    fences = [f"pm-fence-{journal.transitions(subject)[-1].found['own_name']}" for subject in destinations]
    own = destinations.get(rehearsal.request.subject)
    has_all = own is not None and not own.claims and rehearsal.request.subject not in subjects.moving_subjects(rehearsal.state)
    return {"fences": fences, "machine": own.machine if own is not None and has_all else ""}


def app_to_judge(app: App, state: str) -> dict[str, Any]:
    return {"name": app.name, "method": app.method, "strategy": app.strategy, "state": state, "outage_budget_seconds": app.outage}


def result_document(rehearsal: RunningRehearsal, start: float) -> dict[str, Any]:
    """The document of the rehearsal: the lab's verdict, with the states from the journal."""
    differences: list[dict[str, Any]] = []
    rehearsal.lab.ask("advance", seconds=SETTLE_SECONDS)  # until nothing changes any more
    if (rehearsal.scratch / "before").exists() and not rehearsal.blocked_by:
        differences = rehearsal.lab.ask("differences", copy=str(rehearsal.scratch / "before"))
    apps, moving = apps_to_judge(rehearsal), subjects.moving_subjects(rehearsal.state)
    # Between two states, the rules of neither apply.
    judged = [{**app, "state": "" if f"app/{app['name']}" in moving else app["state"]} for app in apps]
    subject = rehearsal.request.subject
    expected = {} if rehearsal.blocked_by or subject in moving or not subject.startswith("app/") else {subject: expected_state(rehearsal)}
    request = {
        "apps": judged,
        "expected": expected,
        "differences": differences,
        "blocked": bool(rehearsal.blocked_by),
        "machines": moves_machines(subject),
        "leave_behind": dict(rehearsal.plan.leave_behind),
    }
    judgement = rehearsal.lab.ask("verdict", request=request)
    for app, app_with_state in zip(judgement["apps"], apps, strict=True):
        app["waits"] = waits_during_outages(rehearsal.commands, f"app/{app['name']}")
        app["state"] = app_with_state["state"]
    stats = rehearsal.lab.ask("stats")
    reasons = [*judgement["reasons"], *rehearsal.dead_ends, *_failure_texts(rehearsal)]
    if subject in moving and not rehearsal.blocked_by:
        reasons.append(f"{subject} has an unfinished transition")
    outcome = "blocked" if rehearsal.blocked_by and not reasons else "not-clean" if reasons else "clean"
    document = document_of(judgement, stats, rehearsal.lab.ask("fingerprint"))
    document.update(subject=subject, seed=rehearsal.request.seed, world=rehearsal.request.world, request=rehearsal.request.options)
    document.update(verdict=outcome, reasons=reasons, blocked_by=rehearsal.blocked_by, refusal=rehearsal.refusal, differences=differences)
    document["crashes"]["by_sigkill"] = int(rehearsal.killed)
    return document | {"wall_seconds": round(time.perf_counter() - start, 3)}


def document_of(judgement: dict[str, Any], stats: dict[str, Any], fingerprint: Any) -> dict[str, Any]:
    """A Rehearsal with what the lab knows by itself."""
    return {
        "apiVersion": API_VERSION,
        "kind": "Rehearsal",
        "subject": "",
        "seed": stats["seed"],
        "world": stats["name"],
        "request": {},
        "verdict": judgement["verdict"],
        "reasons": judgement["reasons"],
        "blocked_by": [],
        "refusal": "",
        "apps": judgement["apps"],
        "fingerprint": fingerprint,
        "differences": [],
        "faults": stats["faults"],
        "crashes": {"points": 0, "recovered": 0, "parked": 0, "double_effects": judgement["double_effects"], "by_sigkill": 0, "failed": []},
        "virtual_seconds": round(stats["now"] - stats["since"], 3),
        "wall_seconds": 0.0,
        "api_calls": stats["api_calls"],
    }


def _failure_texts(rehearsal: RunningRehearsal) -> list[str]:
    """Each failure once. A repeated command fails at the same place, but can have waited for another number of seconds."""
    latest = {}
    for result in unexpected_failures(rehearsal):
        text = _failure_text(result)
        without_seconds = re.sub(r"\d+ s\b", "", text)
        latest[without_seconds] = text
    return list(latest.values())


def _failure_text(result: CommandResult) -> str:
    """A failed command with the cause that it has named, because its own output is deleted with the lab."""
    said = [str(result.error[key]).removesuffix(".") for key in ("what", "why") if result.error.get(key)]
    return f"`migrate {' '.join(result.argv)}` exited with {result.code}: {': '.join(said) or result.err[-300:]}"


def unexpected_failures(rehearsal: RunningRehearsal) -> list[CommandResult]:
    """Commands that failed without being expected to. Expected are a closed window, a refusal that is reported, and a kill by the rehearsal."""
    return [
        result
        for result in rehearsal.commands
        if result.code not in (0, -9) and result.error.get("code") != OUTSIDE_WINDOW and not (result.code in REFUSALS and rehearsal.blocked_by)
        if result not in rehearsal.followed
    ]
