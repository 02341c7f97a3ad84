"""`migrate init`: reads the clusters and writes a plan, or shows what has changed since."""

import json
import os
import re
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cache, partial
from pathlib import Path
from typing import Any, NamedTuple
from zoneinfo import ZoneInfo

from portkey_migrate.apps.local_time.mounts import zone_volumes
from portkey_migrate.apps.workloads.members import replicating_apps
from portkey_migrate.commands.session import plan_folder
from portkey_migrate.commands.session.connections import Connections, environment
from portkey_migrate.commands.session.init_machines import Unread, read_vms, refuse_to_forget, unread_machines, with_facts
from portkey_migrate.commands.session.other_migrations import other_migration_in, refuse
from portkey_migrate.commands.session.plan_files import load_draft, load_plan
from portkey_migrate.commands.session.prompts import Options
from portkey_migrate.core.cluster.workloads import pod_spec
from portkey_migrate.core.errors import Blocked, JournalUnusable, Locked, PlanInvalid, Usage, WrongCluster
from portkey_migrate.core.model import API_VERSION, Cluster, Plan, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.tasks import ALL_AT_ONCE, TALOS_RUNS
from portkey_migrate.core.plan import document
from portkey_migrate.core.plan.entries.values import NAME
from portkey_migrate.core.plan.home import shared_file
from portkey_migrate.core.plan.loader import draft_app, texts_at
from portkey_migrate.core.syncing import replace_file
from portkey_migrate.core.text import count, listed, shell_line
from portkey_migrate.core.time_zones import is_utc
from portkey_migrate.inspection.assignment.assignment import assign
from portkey_migrate.inspection.assignment.objects import read_objects
from portkey_migrate.inspection.nodes.architectures import BuildReader
from portkey_migrate.journal import state_files
from portkey_migrate.moves.order.remedies import Obstacle
from portkey_migrate.planning.files import example, retirement
from portkey_migrate.planning.files.commits import needed_commits
from portkey_migrate.planning.files.files import app_entry, files
from portkey_migrate.planning.files.folders import refusals
from portkey_migrate.planning.for_the_lab.simulation import simulation
from portkey_migrate.planning.home import Home, changes, summary, unaccounted, warnings, work_for_the_owner
from portkey_migrate.planning.k3s.contents import Contents
from portkey_migrate.planning.order.obstacles import about_groups, obstacles_of
from portkey_migrate.planning.order.order import SOAK
from portkey_migrate.planning.platform import copied, doubts, ingress
from portkey_migrate.planning.talos import schematics
from portkey_migrate.systems.kube.clients import KUBECTL
from portkey_migrate.systems.kube.helm_values import ChartValues, read_values, values_in_file
from portkey_migrate.systems.kube.time_zone import read_time_zone
from portkey_migrate.systems.talos.schematics import upload_lines
lazy from portkey_migrate.journal.queries import ReadOnlyJournal

#: What `migrate init` has read, without secrets.
SEEN = "seen.json"
SIMULATION = "home.yaml"  # the same for `migrate rehearse`
_CHARTS = [f"{'*/' * depth}Chart.yaml" for depth in range(4)]  # a deeper search would read the whole checkout


class Result(NamedTuple):
    """What a run has found and written."""

    read: str  # one sentence about the clusters
    warnings: Sequence[str] = ()
    written: Sequence[str] = ()
    kept: Sequence[str] = ()  # files that existed and were not changed
    settings: str = ""  # the settings file, if it was written
    has_target: bool = True  # whether a Talos cluster was read
    undecided: int = 0  # values that only the operator can decide
    faults: Sequence[str] = ()  # other faults of a plan that the owner has edited
    changes: Sequence[str] | None = None  # since the plan was written; None: this run has written it
    is_example: bool = False
    entries: Sequence[str] = ()  # lines for apps.yaml, for new apps
    compares_apps_only: bool = False  # what was there when the plan was written is not known
    not_simulated: Sequence[str] = ()  # what `migrate rehearse` leaves out, with reasons
    seconds: float | None = None  # the soaks of the plan that was written
    needs_other_strategy: bool = False  # the plan is rolling, but the home has one machine or the operator has asked for an evening
    upload: Sequence[str] = ()  # the lines of the command that gives the schematics to the Image Factory
    obstacles: Sequence[Obstacle] = ()  # of the order
    unread: Unread | None = None  # machines that would have answered some of the decisions
    decisions: Sequence[str] = ()  # the keys of the undecided values in a new plan
    demands: Sequence[str] = ()  # the warnings that ask the owner to do something


@dataclass(frozen=True)
class Request:
    """The options of `migrate init`."""

    name: str = ""
    repo: str = ""
    strategy: str = ""  # "": none was named
    retired: Sequence[str] = ()
    overlays: Mapping[str, str] = field(default_factory=dict)

    def command(self, options: Options) -> list[str]:
        """`migrate init` with the options that select the home, for a remedy. The settings have them only once a plan is written."""
        given = {"kubeconfig": options.kubeconfig, "source-context": options.source_context, "target-context": options.target_context}
        words = [f"--{option}={text}" for option, text in (given | {"name": self.name, "repo": self.repo}).items() if text]
        return ["migrate", "init", *words, *(f"--board={node}={overlay}" for node, overlay in self.overlays.items())]


def init(
    folder: Path,
    state: Path,
    options: Options,
    request: Request,
    *,
    other_migration: Callable[[Locked], None] = refuse,
    progress: Callable[[str], None] = lambda _: None,
) -> Result:
    """Writes a plan into `folder`, or compares the clusters with what was there when the plan was written."""
    has_plan = plan_folder.has_plan(folder)
    if has_plan and (request.retired or request.overlays):
        command = [*request.command(options), *(f"--retire={name}" for name in request.retired), "--replan"]
        raise Usage("--retire and --board change the existing plan in this directory", why="that needs --replan", hint=shell_line(command))
    connections = connect(request, folder, options)
    home = read_home(request, connections, state, other_migration)
    if has_plan:
        remember(home, connections, request)
        return _compare(home, folder, state, sentence_about(home))
    home = with_machines(home, connections, request.command(options), progress)
    texts = files(home)
    remembered = connections.settings.path if remember(home, connections, request) else ""
    decisions = _decisions(folder, state, texts)
    written, kept = plan_folder.write_new(folder, texts)
    plan_folder.save_proposal(state, plan_folder.Proposal(texts))
    not_simulated = save(state, home, summary(home))
    result = Result(sentence_about(home), _warnings(home), written, kept, remembered, home.target is not None, len(decisions))
    return result._replace(
        decisions=decisions,
        demands=_demands(home),
        not_simulated=not_simulated,
        seconds=SOAK * sum(bool(wave.apps) for wave in home.order.waves),
        needs_other_strategy=_lacks_a_machine(home) and not replicating_apps(home.assignment),
        upload=upload_lines([*schematics.files(home)] if home.converted else []),
        obstacles=obstacles(home, connections),
        unread=unread_machines(home, connections.settings),
    )


def write_example(folder: Path, *, all_at_once: bool = False) -> Result:
    """Writes the shipped plan."""
    if any((folder / "phases").glob("*")):
        raise Usage(f"{folder} already has a plan", why="--example writes into an empty directory", hint="migrate lint")
    written, kept = plan_folder.write_new(folder, example.texts(all_at_once=all_at_once))
    return Result("This is an example plan, for clusters that you do not have", (), written, kept, is_example=True)


# ---- reading ----


def connect_without_plan(folder: Path, options: Options) -> Connections:
    """Connections for a folder that has no plan yet. Its name selects the settings."""
    return environment(options, _empty_plan(_name_for(folder), folder))


def connect(request: Request, folder: Path, options: Options) -> Connections:
    name = request.name or _name_for(folder)
    if not re.fullmatch(NAME, name):
        raise Usage(f"{name!a} cannot be the name of a plan", why="use lower-case letters, digits and dashes", hint="migrate init --name my-home")
    return _connect(name, folder, options)


def read_home(request: Request, connections: Connections, state: Path, other_migration: Callable[[Locked], None] = refuse) -> Home:
    """What the clusters and the checkout say."""
    home = _read(connections.plan.name, connections)
    home = replace(home, all_at_once=request.strategy == ALL_AT_ONCE, retired=[*dict.fromkeys(request.retired)], overlays=request.overlays)
    if "+k3s" not in (version := _version(home)):
        context = connections.context("source").name
        raise WrongCluster(
            f"the cluster of context {context} is not K3s",
            why=f"its version is {version or 'unknown'}. Specify the K3s context: migrate init --source-context NAME",
            hint="kubectl config get-contexts",
        )
    _notice_other_migration(home, connections, state, other_migration)
    if repo := _checkout(request.repo, connections):
        home = replace(home, charts=_charts(repo), values_in_git=cache(partial(values_in_file, repo)), files_in_git=cache(partial(_texts, repo)))
    return home


def with_machines(
    home: Home, connections: Connections, command: Sequence[str], progress: Callable[[str], None], were_read: Collection[str] = ()
) -> Home:
    """The home with what its machines say, if a plan can convert them. `command`: this one, for a remedy. `were_read`: by an earlier run."""
    if home.all_at_once and home.target is not None:
        why = "an all-at-once migration converts the K3s nodes to a new Talos cluster. To an existing one, the apps move one by one"
        raise Usage("the Talos cluster already exists", why=why, hint=shell_line([*command, "--strategy=rolling"]))
    retirement.check_named_machines(home, command)
    home = with_facts(home, connections, progress)
    refuse_to_forget(home, were_read, command)
    retirement.refuse_boards_without_overlay(home, command)
    return home


def sentence_about(home: Home) -> str:
    return f"K3s {_version(home)} on {count(len(home.machines), 'node')}, with {count(len(home.apps), 'app')}"


def _version(home: Home) -> str:
    return next((str(value_at(node, "status.nodeInfo.kubeletVersion")) for node in home.source.all("Node")), "")


def _connect(name: str, folder: Path, options: Options) -> Connections:
    """Connections without a plan. Without a context for K3s, the current one is used: nothing is changed, and its version is checked."""
    nothing = _empty_plan(name, folder)
    connections = environment(options, nothing)
    settings = connections.settings
    if not settings.names.get("source") and not (settings.values.get("source") or {}).get("context"):
        connections = environment(replace(options, source_context=settings.current_context), nothing)
    return connections


def _notice_other_migration(home: Home, connections: Connections, state: Path, on_found: Callable[[Locked], None]) -> None:
    """Apps that have moved are stopped on K3s, so a plan that is written now does not describe them."""
    kubes = [connections.kube(side) for side in connections.contexts()]
    searched = home.target if kubes[-1].side == "target" else home.source
    lists = searched.list if searched is not None else None  # None: Talos is not in the settings, because `migrate` has created it
    with suppress(JournalUnusable):  # the commands that use the journal report that
        if error := other_migration_in(kubes, ReadOnlyJournal(state), connections.ports.clock, lists):
            on_found(error)


def _empty_plan(name: str, folder: Path) -> Plan:
    return Plan(name, "UTC", Cluster("k3s"), Cluster("talos"), {}, {}, {}, (), {}, "", str(folder))


def _read(name: str, connections: Connections) -> Home:
    source = Contents.of(read_objects(connections.kube("source")))
    target = Contents.of(read_objects(connections.kube("target"))) if connections.settings.names_target else None
    names = {str(one["metadata"]["name"]) for one in source.all("Node")}
    vms = read_vms(connections, names) if connections.settings.values.get("proxmox") else {}
    api = connections.kube("source").addresses()

    @cache
    def values_on_k3s(origin: ObjectKey) -> ChartValues | None:
        with suppress(Blocked):  # the plan says whose values it lacks
            return read_values(connections.kube("source"), origin) if "Secret" not in source.unread else None
        return None

    addresses = (api["host"], *api["addresses"])
    zone = read_time_zone(connections.kube("source"), connections.ports.clock.now())
    return Home(
        name,
        _timezone(),
        source,
        target,
        vms,
        api_addresses=addresses,
        values_on_k3s=values_on_k3s,
        zone_of_k3s=zone,
        build_reader=BuildReader(connections.ports),
    )


def _checkout(given: str, connections: Connections) -> str:
    """The Git checkout; "": there is none. The commands of the plan will use the one in the settings, so no other one is accepted."""
    settings, path = connections.settings, Path(given).expanduser().resolve()
    if not given:
        return settings.repo
    if not path.is_dir():
        raise Usage(f"the checkout {path} is not a directory", why="nothing was written", hint="migrate init --repo PATH")
    if settings.repo and Path(settings.repo).resolve() != path:
        raise Usage(f"your settings name another checkout, {settings.repo}", why=f"change `repo` in {settings.path}", hint="migrate init")
    return str(path)


def _texts(repo: str, folder: str) -> dict[str, str | None]:
    """The files below a folder of the checkout. None: it is no readable text, as an archive or a link to a folder."""
    top, texts = Path(repo, folder), dict[str, str | None]()
    for file in sorted(file for file in top.rglob("*") if file.is_symlink() or file.is_file()):
        try:
            texts[str(file.relative_to(top))] = file.read_text(encoding="utf-8")
        except OSError, UnicodeError:
            texts[str(file.relative_to(top))] = None
    return texts


def obstacles(home: Home, connections: Connections) -> list[Obstacle]:
    return [*obstacles_of(home.order, shell_line(KUBECTL.words_for(connections.kube("source"), "")))]


def _demands(home: Home) -> list[str]:
    commits = (f"A commit is needed: {commit.change}." for commit in needed_commits(home))
    without_app = unaccounted(home, ingress.data_with_copied_certificates(home))
    return [*_limits_of_the_strategy(home), *work_for_the_owner(home), *refusals(home), *without_app, *commits]


def _warnings(home: Home) -> list[str]:
    of_apps = warnings(home, copied.arriving(home))
    return [*of_apps, *doubts.of_platform(home), *copied.about_staying_objects(home), *about_groups(home.order)]


def _limits_of_the_strategy(home: Home) -> Iterator[str]:
    replicating = replicating_apps(home.assignment)
    evening = "`migrate init --strategy all-at-once` converts your only node instead."
    if replicating:
        evening = f"{listed(replicating)} cannot move in an all-at-once migration, because CloudNativePG needs K3s and Talos at the same time."
    if _lacks_a_machine(home):
        yield f"This plan needs a second node for Talos. Join an empty VM or PC to K3s, and run `migrate init --replan`. {evening}"
    elif replicating and home.all_at_once:
        yield f"{evening} Write a rolling plan, or move the databases yourself."


def _lacks_a_machine(home: Home) -> bool:
    return home.target is None and not home.converts_machines


def _charts(repo: str) -> dict[str, str]:
    """The charts that folders of the Git checkout install, each with its folder."""
    out: dict[str, str] = {}
    for file in sorted(file for pattern in _CHARTS for file in Path(repo).glob(pattern)):
        for one in _values(file).get("dependencies") or []:
            out.setdefault(str(one.get("name")), str(file.parent.relative_to(repo)))
    return out


def _timezone() -> str:
    """The time zone of this machine; UTC if it has no name."""
    name = os.environ.get("TZ", "")
    if not name:
        with suppress(OSError):
            name = str(Path("/etc/localtime").readlink()).partition("zoneinfo/")[2]
    with suppress(ValueError, OSError, KeyError):
        return ZoneInfo(name).key or "UTC"
    return "UTC"


def _name_for(folder: Path) -> str:
    """The name of the plan that exists, else that of the folder."""
    if isinstance(name := _values(shared_file(folder / "phases", "migration")).get("name"), str):
        return name
    return re.sub(r"[^a-z0-9]+", "-", folder.absolute().name.lower())[:40].strip("-") or "home"


# ---- writing ----


def remember(home: Home, connections: Connections, request: Request) -> bool:
    """Adds the contexts and the checkout to the settings. Returns whether they lacked one."""
    contexts = {side: connections.context(side) for side in ("source", *(["target"] if home.target is not None else []))}
    return connections.settings.remember(contexts, _checkout(request.repo, connections))


def _decisions(folder: Path, state: Path, texts: Mapping[str, str]) -> list[str]:
    """The keys that a new plan leaves open. A plan with any other fault is refused, because no command could read it."""
    try:
        with plan_folder.copy_with(folder, texts) as copy:
            return load_draft(copy)[1]
    except PlanInvalid as error:
        kept = plan_folder.keep_unusable(state, texts)
        why = next(fault for fault in (*error.faults, error.why) if fault not in error.undecided)
        safe = f"No plan was written. Please report this fault. To continue, correct that line in {kept}, and copy its directories to {folder}."
        raise PlanInvalid("`migrate` cannot write a valid plan for this cluster", why=why, safe=safe, hint="migrate lint") from None


def _faults(folder: Path) -> tuple[int, list[str]]:
    """How many values of the plan are not decided yet, and its other faults."""
    try:
        load_plan(folder)
    except PlanInvalid as error:
        return len(error.undecided), [fault for fault in error.faults if fault not in error.undecided]
    return 0, []


def save(state: Path, home: Home, seen: Mapping[str, Any] | None) -> Sequence[str]:
    """Returns what is not simulated. `seen`: what later runs compare; None: keep what is there."""
    state_files.make_folder(state)
    if seen is not None:
        content = {"apiVersion": API_VERSION, "kind": "Home", "name": home.name, "summary": seen}
        replace_file(state / SEEN, json.dumps(content, separators=(",", ":")).encode())
    text, not_simulated = simulation(home)
    replace_file(state / SIMULATION, text.encode())
    return not_simulated


def load_seen(state: Path) -> dict[str, Any] | None:
    """The summary of what was there when the plan was written. None: `migrate init` has not written it here."""
    try:
        return dict(json.loads(state_files.read(state / SEEN))["summary"])
    except FileNotFoundError:
        return None


def _compare(home: Home, folder: Path, state: Path, read_: str) -> Result:
    """What differs from the plan, and from what was there when it was written. The plan is not changed."""
    migration = _values(shared_file(folder / "phases", "migration"))
    wants_evening = home.all_at_once and ALL_AT_ONCE not in migration
    home = replace(home, all_at_once=ALL_AT_ONCE in migration)
    now, seen, (in_plan, gone) = summary(home), load_seen(state), _planned_apps(home, folder)
    before: dict[str, Any] = {name: {} for name in gone} | {name: one for name, one in now["apps"].items() if name in in_plan}
    machines = now["machines"]
    if seen is not None:
        before |= {name: one for name, one in seen["apps"].items() if name in before}
        machines, seen = seen["machines"], {**seen, "apps": {**now["apps"], **seen["apps"]}}
    not_simulated = save(state, home, seen)
    entries = [line for app in home.apps if app.name not in in_plan for line in app_entry(home, app)]
    differences = list(changes({"apps": before, "machines": machines}, now))
    if wants_evening:
        differences.append("you asked for an all-at-once migration, but the plan is for a rolling migration")
    if home.zone_of_k3s and not value_at(migration, "source.timezone") and _uses_local_time(home):
        differences.append(f"the plan lacks the time zone of K3s. Add below `source:` in phases/migration.yaml: `timezone: {home.zone_of_k3s}`")
    if home.target is not None and f"task: {TALOS_RUNS}" in "".join(
        file.read_text(encoding="utf-8") for file in (folder / "phases").glob("[!.]*.y*ml")
    ):
        differences.append("Talos is running now. `migrate init --replan` updates the plan with what is on Talos")
    undecided, faults = _faults(folder)
    return Result(
        read_, _warnings(home), undecided=undecided, faults=faults, changes=differences, entries=entries, not_simulated=not_simulated,
        compares_apps_only=seen is None, needs_other_strategy=wants_evening, demands=_demands(home),
    )  # fmt: skip


def _uses_local_time(home: Home) -> bool:
    """Whether the zone matters to a move. In UTC, only the refusal of a mount asks for it."""
    specs = (manifest["spec"] if key.kind == "Pod" else pod_spec(key.kind, manifest) for key, manifest in home.source.cluster.items())
    return not is_utc(home.zone_of_k3s) or any(zone_volumes(spec, "") for spec in specs)


def _planned_apps(home: Home, folder: Path) -> tuple[set[str], set[str]]:
    """The apps of K3s that the plan covers or leaves behind, under any name, and the apps of the plan that select nothing."""
    entries = _values(shared_file(folder / "phases", "apps")).get("apps")
    if not isinstance(entries, dict):
        raise Usage("the apps of the plan cannot be read from phases/apps.yaml", hint="migrate lint")
    settings = _values(shared_file(folder / "phases", "migration"))
    plan = replace(
        _empty_plan(home.name, folder),
        source=Cluster("k3s", products={"gitops": str(value_at(settings, "source.gitops") or home.products[0].gitops).lower()}),
        apps={name: draft_app(name, entry) for name, entry in entries.items()},
        leave_behind={"objects": texts_at(settings, "leave-behind.objects")},
    )
    planned = assign(home.source.cluster, plan)
    covered = set()
    for app in home.assignment.apps.values():
        keys = app.workloads or app.routes or app.of_kind("Service")
        if any(planned.places[key].assignment not in ("unassigned", "platform") for key in keys):
            covered.add(app.name)
    return covered, {name for name, app in planned.apps.items() if not (app.workloads or app.owned)}


def _values(file: Path) -> dict[str, Any]:
    """The content of a file of the plan, which can still have undecided values. Empty if it cannot be read."""
    found = document.read(file.name, document.first_bytes(file)).value if file.is_file() else None
    return found if isinstance(found, dict) else {}
