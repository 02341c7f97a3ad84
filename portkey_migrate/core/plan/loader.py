"""Loads the files of `phases/` as one immutable `Plan`, or reports all faults in them."""

import gc
import hashlib
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

from pydantic import ValidationError

from portkey_migrate.core.earlier_releases import plans as earlier
from portkey_migrate.core.errors import NoPlan, PlanInvalid
from portkey_migrate.core.model import (
    EXPORTED,
    AllAtOnce,
    App,
    Cluster,
    CountedLines,
    MachineSettings,
    Need,
    Node,
    Phase,
    PhaseItem,
    Plan,
    Selector,
    Task,
    value_at,
)
from portkey_migrate.core.model.boards import BOARDS
from portkey_migrate.core.model.plan import AfterStart, DatabaseSettings
from portkey_migrate.core.model.relocation import RELOCATE, Destination
from portkey_migrate.core.model.tasks import ALL_AT_ONCE, COPY_SETTINGS, MOVE, ROLLING, Commands
from portkey_migrate.core.model.trials import RUN, SKIP
from portkey_migrate.core.model.ways import COPY, DISK, VolumeSettings
from portkey_migrate.core.plan import commands, document, home, rules
from portkey_migrate.core.plan import names as plan_names
from portkey_migrate.core.plan.accepted import ORDER_WORKS, with_acceptances
from portkey_migrate.core.plan.document import KEY, Document, Loc
from portkey_migrate.core.plan.drafts import with_stand_ins
from portkey_migrate.core.plan.entries.apps import AppEntry, AppsFile, DatabaseEntry, Defaults, SelectorEntry
from portkey_migrate.core.plan.entries.migration import MESSAGE_KINDS, PRODUCTS, MachineEntry, MigrationFile, NodeEntry, SourceEntry, TargetEntry
from portkey_migrate.core.plan.entries.phase import DestinationEntry, ItemEntry, PhaseFile
from portkey_migrate.core.plan.faults import Fault, did_you_mean, messages
from portkey_migrate.core.plan.names import Names
from portkey_migrate.core.plan.order import Order, PlannedItem
from portkey_migrate.core.plan.validation import validate
from portkey_migrate.core.text import count

#: How many apps stop and start side by side if all of them are down in any case.
_TOGETHER = 8
#: In place of a method: the one that the ways in `volumes` need.
BY_VOLUMES = "by-volumes"
#: Keys that define a task of the operator.
_TASK_KEYS = ("ask", "run", "done", "timeout", "undo", "overrides", "copies", "volumes")

#: Each of these keys is the whole task.
_METHOD_BY_KEY = {"ask": "ask", "copies": COPY_SETTINGS, "volumes": RELOCATE}


def load(folder: Path, names: Names) -> Plan:
    """Loads the plan from `folder`/phases. Raises `NoPlan`, or `PlanInvalid` with all faults."""
    folder = folder.absolute()
    phases = folder / "phases"
    if not phases.is_dir():
        raise NoPlan("no plan found", why=f"{folder} contains no directory phases/", hint="migrate init")
    loader = _Loader(folder, names)
    collecting = gc.isenabled()
    gc.disable()  # loading creates many objects and no garbage; the collector took a third of the time
    try:
        plan = loader.load()
    finally:
        if collecting:
            gc.enable()
    if loader.faults or plan is None:
        faults = messages(loader.faults)
        undecided = [text for text in messages(fault for fault in loader.faults if fault.is_undecided) if text in faults]
        found = f"{count(len(faults), 'value')} for you to decide" if undecided == faults else count(len(faults), "fault")
        raise PlanInvalid(f"the plan has {found}", why=faults[0], hint="migrate preflight", faults=faults, undecided=undecided)
    return plan


def load_draft(folder: Path, names: Names) -> tuple[Plan, list[str]]:
    """The plan with stand-ins for its open decisions, and the paths of those, such as `target.vip`. It must never drive a move."""
    try:
        return load(folder, names), []
    except PlanInvalid:
        loader = _Loader(folder.absolute(), names, is_draft=True)
        if (plan := loader.load()) is None:
            raise
        return plan, loader.undecided


class _Loader:
    """Loads one plan, and collects its faults on the way."""

    def __init__(self, folder: Path, names: Names, *, is_draft: bool = False) -> None:
        self.folder, self.names = folder, names
        self.is_draft = is_draft
        self.undecided: list[str] = []  # of a draft
        self.faults: list[Fault] = []
        self.likely_secrets: list[str] = []
        self.hash = hashlib.sha256()
        self.tasks: dict[str, Task] = {}
        self.migration: Any = None  # as it is written, so also with what is not decided yet
        self.strategy: AllAtOnce | None = None

    def load(self) -> Plan | None:
        phases = self.folder / "phases"
        for path in home.unexpected_files(phases):
            what = "is not a plan file; use migration.yaml, apps.yaml, or N-name.yaml (lower case) for a phase"
            self.faults.append(Fault(f"phases/{path.name}", 1, 1, "", what))
        migration_document = self._read(home.shared_file(phases, "migration"))
        apps_document = self._read(home.shared_file(phases, "apps"))
        phase_documents = [(path.stem, self._read_phase(path)) for path in home.phase_files(phases)]
        if not phase_documents:
            self.faults.append(Fault("phases/", 1, 1, "", "contains no phase; create one, for example 1-name.yaml"))
        numbers: dict[int, str] = {}
        for name, doc in phase_documents:
            other = numbers.setdefault(int(name.split("-")[0]), doc.file)
            if other != doc.file:
                self.faults.append(Fault(doc.file, 1, 1, "", f"has the same number as {other}; phases run in the order of their numbers"))
        if migration_document.value is None or apps_document.value is None:
            return None  # every app or node in the phases would be reported as unknown
        migration = validate(MigrationFile, migration_document, self.faults)
        apps = validate(AppsFile, apps_document, self.faults)
        files = [(name, doc, validate(PhaseFile, doc, self.faults)) for name, doc in phase_documents]

        self._check_migration(migration, migration_document)
        self.migration = migration_document.value
        known = plan_names.by_kind(migration_document, apps_document, phase_documents)
        order = Order(self.names, known, [name for name, _ in phase_documents])
        entry = migration.all_at_once if migration is not None else None
        if entry is not None or plan_names.mapping(migration_document.value, "all-at-once"):  # also if it has a fault, which is reported already
            self.strategy = AllAtOnce(entry.outage, entry.exports, entry.window) if entry is not None else AllAtOnce(0.0, "")
        made_phases = [self._phase(n, name, doc, file, order) for n, (name, doc, file) in enumerate(files)]
        made_apps = {name: self._app(name, app, apps.defaults, apps_document, order) for name, app in apps.apps.items()} if apps else {}
        for kind, made in (("app", set(made_apps)), ("node", set(migration.nodes if migration else ()))):
            order.invalid |= {f"{kind}/{name}" for name in order.known[kind] if name not in made}
        if any(doc.value is None or file is None for _, doc, file in files):
            order.invalid |= {f"{kind}/{name}" for kind in plan_names.KINDS if kind != "phase" for name in order.known[kind]}
        self.faults += order.faults()
        if migration is None or apps is None or self.faults:
            return None
        plan = Plan(
            name=migration.name,
            timezone=migration.timezone,
            source=_cluster(migration.source),
            target=_cluster(migration.target),
            nodes={
                name: self._with_strategy(_node(name, one, migration.target.machines, migration_document), made_apps)
                for name, one in migration.nodes.items()
            },
            node_names=migration.node_names,
            apps=made_apps,
            tasks={name: _with_limits_of_app(task, made_apps) for name, task in self.tasks.items()},
            phases=_without_declined_end([one for one in made_phases if one is not None], migration),
            at_once={
                "prepare": apps.defaults.at_once.prepare,
                "cutover": max(apps.defaults.at_once.prepare, _TOGETHER) if self.strategy else apps.defaults.at_once.cutover,
            },
            hash=self.hash.hexdigest(),
            home=str(self.folder),
            doubts=tuple(migration.doubts),
            places=_places(migration_document, len(migration.doubts)),
            likely_secrets=tuple(self.likely_secrets),
            etcd_snapshots=migration.etcd_snapshots or "",
            database_dumps=migration.database_dumps or "",
            helper_images=migration.helper_images.model_dump(by_alias=True, exclude_none=True),
            notify={channel: tuple(kinds) for channel, kinds in migration.notify.items()},
            all_at_once=self.strategy,
            relay_image=migration.relay_image,
            connection_wait=migration.connection_wait,
            carried_components=tuple(name for name, choice in migration.components.items() if choice == "carry"),
            left_components=tuple(name for name, choice in migration.components.items() if choice == "leave"),
            not_copied={name: reason for reason, names in migration.not_copied.items() for name in names},
            copy_kinds=tuple(migration.copy_kinds),
            leave_behind={
                key: tuple(names) for key, names in migration.leave_behind.model_dump(by_alias=True, exclude={"pod_files"}).items() if names
            },
            pod_files_left_behind=tuple(entry.rstrip("/") for entry in migration.leave_behind.pod_files),
        )
        plan = with_acceptances(plan, migration, apps, {name: file for name, _, file in files if file is not None})
        return earlier.with_todays_acceptances(plan)

    def _with_strategy(self, node: Node, apps: Collection[str]) -> Node:
        """If everything moves at once, K3s ends only after all apps were stopped and exported."""
        if self.strategy is None or node.new is not None:
            return node
        return replace(node, all_at_once=True, needs=tuple(Need(f"app/{name}", EXPORTED) for name in apps))

    def _read(self, path: Path) -> Document:
        file = f"phases/{path.name}"
        try:
            data = document.first_bytes(path)
        except OSError as error:
            what = "file is missing" if isinstance(error, FileNotFoundError) else f"cannot be read: {error.strerror}"
            self.faults.append(Fault(file, 1, 1, "", what))
            return Document(file)
        self.hash.update(f"{path.name}\0{len(data)}\0".encode())
        self.hash.update(data)
        made = document.read(file, data)
        self.likely_secrets += [f"{file}:{line}" for line in made.lines_with_likely_secrets]
        if self.is_draft and made.faults and all(fault.is_undecided for fault in made.faults):
            self.undecided += [fault.path for fault in made.faults]
            return replace(made, value=with_stand_ins(made.value))
        self.faults += made.faults
        return made

    def _read_phase(self, path: Path) -> Document:
        written = self._read(path)
        return replace(written, value=earlier.todays_phase(path.stem, written.value))

    def _check_migration(self, file: MigrationFile | None, doc: Document) -> None:
        """This version must know each product and message. A machine must be recognizable: by its VM, or by its MAC address."""
        if file is None:
            return
        for side, cluster in (("source", file.source), ("target", file.target)):
            for role, known in self.names.products.items():
                self._check_choice("product", getattr(cluster, role), known, doc, (side, role))
        for channel, kinds in file.notify.items():
            for n, kind in enumerate(kinds):
                self._check_choice("message", kind, MESSAGE_KINDS, doc, ("notify", channel, n))
        for name, entry in file.nodes.items():
            self._check_node(name, entry, doc)

    def _check_node(self, name: str, entry: NodeEntry, doc: Document) -> None:
        if entry.vm is None and entry.new is not None:
            self.faults.append(doc.fault(("nodes", name, "new"), "a new node needs vm, the id of the VM that `migrate` creates"))
        elif entry.vm is None and entry.mac is None and not {"vm", "mac"} & doc.value["nodes"][name].keys():  # the others are reported already
            self.faults.append(doc.fault(("nodes", name), "needs vm (its id in Proxmox VE) or mac"))
        if entry.board is not None:
            self._check_choice("board", entry.board, BOARDS, doc, ("nodes", name, "board"))
            for key in sorted({"vm", "install-disk"} & doc.value["nodes"][name].keys()):
                self.faults.append(doc.fault(("nodes", name, key), f"a board starts from the card that you write, so remove {key}"))

    def _check_choice(self, noun: str, name: str, known: Collection[str], doc: Document, loc: Loc) -> None:
        if name not in known:
            self.faults.append(doc.fault(loc, f"unknown {noun}{did_you_mean(name, known)} ({noun}s: {', '.join(known)})", repr(name)))

    # ---- apps ----

    def _app(self, name: str, entry: AppEntry, defaults: Defaults, doc: Document, order: Order) -> App:
        loc = ("apps", name)
        method = _method(entry)
        self._check_choice("method", method, sorted(self.names.methods), doc, (*loc, "method"))
        strategy, needs = self.strategy, entry.needs
        if strategy is not None:  # apps start on Talos in the order of the plan, after all of them were stopped
            needs = {subject: state for subject, state in needs.items() if not subject.startswith("app/")}
        members = tuple(entry.members or ())
        if len(set(members)) < len(members):
            self.faults.append(doc.fault((*loc, "members"), "lists a member twice", repr(next(m for m in members if members.count(m) > 1))))
        return App(
            name=name,
            method=method,
            strategy=ALL_AT_ONCE if strategy else ROLLING,
            members=members,
            outage=strategy.outage if strategy else defaults.outage if entry.outage is None else entry.outage,
            soak=defaults.soak if entry.soak is None else entry.soak,
            trial=SKIP if (entry.trial or defaults.trial) == SKIP else RUN,
            http=entry.http,
            window=strategy.window if strategy else entry.window,
            tell="Not available until everything runs again." if strategy else entry.tell or "",
            silent_node=entry.silent_node,
            snapshot=_snapshot(entry, doc, loc, self.faults),
            count={what: CountedLines(one.member, one.file, one.text) for what, one in entry.count.items()},
            stop=entry.stop,
            databases={place: _database(database) for place, database in entry.databases.items()},
            leave_behind=tuple(folder.rstrip("/") for folder in entry.leave_behind if folder.startswith("/")),
            objects_left_behind=tuple(name for name in entry.leave_behind if not name.startswith("/")),
            select=tuple(Selector(selector.namespace, selector.labels, tuple(selector.names)) for selector in entry.select or ()),
            volumes={
                name.rstrip("/"): VolumeSettings(volume.way or "", volume.storage_class or "", volume.size or "")
                for name, volume in entry.volumes.items()
            },
            concurrent_shares=tuple(entry.concurrent_shares),
            data_in_memory=tuple(workload for workload, keys in entry.in_memory.items() if keys == "data"),
            data_on=entry.data_on,
            keep_replaced_in=entry.keep_replaced_in or "",
            installed=entry.installed,
            called=entry.called,
            usb=(entry.usb.node, entry.usb.mapping) if entry.usb is not None else (),
            while_stopped={str(where): text for where, text in entry.while_stopped.items()},
            after_start=_after_start(entry),
            needs=order.read_needs(f"app/{name}", needs, doc, loc, self.faults),
            where=_where(doc, loc),
        )

    # ---- phases ----

    def _phase(self, number: int, name: str, doc: Document, file: PhaseFile | None, order: Order) -> Phase | None:
        if file is None:
            return None
        rows = []
        for n, row in enumerate(file.do):
            items = (self._item(PlannedItem(number, n, name, "", doc, ("do", n, m)), entry, order) for m, entry in enumerate(row))
            rows.append(tuple(filter(None, items)))
            if not row and isinstance(doc.value["do"][n], list):
                self.faults.append(doc.fault(("do", n), "empty list; add an item or remove the list"))
        for n, check in enumerate(file.done_when):
            self._check(check, doc, ("done-when", n))
        for rule in file.accept:
            if rule not in (*rules.RULES, ORDER_WORKS):
                self.faults.append(doc.fault(("accept", rule, KEY), f"unknown warning{did_you_mean(rule, rules.RULES)}", repr(rule)))
        return Phase(
            name=name,
            goal=file.goal,
            items=tuple(row for row in rows if row),
            needs=order.read_needs(f"phase/{name}", file.needs, doc, (), self.faults),
            done_when=tuple(file.done_when),
            soak=file.soak,
            where=f"{doc.file}:1",
        )

    def _item(self, place: PlannedItem, entry: ItemEntry, order: Order) -> PhaseItem | None:
        """One item of `do`. Checks which of its keys can be combined. `place` does not have the state yet."""
        doc, loc = place.document, place.loc
        kinds = ("app", "node", "task")
        given = [kind for kind in kinds if getattr(entry, kind) is not None]
        if len(given) != 1:
            self.faults.append(doc.fault(loc, f"should have exactly one of the keys {', '.join(kinds)}", " and ".join(given) or "none"))
            return None
        kind, name = given[0], getattr(entry, given[0])
        for key in (*_TASK_KEYS, "needs", "component"):
            if getattr(entry, key) and kind != "task":
                self.faults.append(doc.fault((*loc, key, KEY), _why_not_here(key, kind), repr(key)))
        if kind != "task" and name not in order.known[kind]:
            file = "apps.yaml" if kind == "app" else "migration.yaml"
            self.faults.append(doc.fault((*loc, kind), f"{file} has no {kind} with this name{did_you_mean(name, order.known[kind])}", repr(name)))
            return None
        subject = f"{kind}/{name}"
        if kind == "task":
            if self._is_left(entry, doc, loc):
                return None
            self._task(name, entry, doc, loc, order)
        to = entry.to or self.names.goals[kind]
        if not order.check_state(kind, name, to, doc, (*loc, "to") if entry.to else (*loc, kind), self.faults):
            return None
        gates = (*self.names.app_gates, *([EXPORTED] if self.strategy else []))
        if kind == "app" and self.names.app_gates and to not in gates:
            why = f"a phase can take an app only to {', '.join(gates)}; in other states the app is down or its move is not complete"
            self.faults.append(doc.fault((*loc, "to"), why, repr(to)))
            return None
        order.add(subject, replace(place, to=to, loc=(*loc, kind)), self.faults)
        return PhaseItem(subject, to, _where(doc, (*loc, kind)))

    def _is_left(self, entry: ItemEntry, doc: Document, loc: Loc) -> bool:
        """Whether a task belongs to a component that stays on K3s, or returns volumes although the owner has declined that."""
        name = entry.component
        components = plan_names.mapping(self.migration, "components")
        if name is not None and name not in components:
            what = f"`components` in migration.yaml lacks this name{did_you_mean(name, components)}"
            self.faults.append(doc.fault((*loc, "component"), what, repr(name)))
        if entry.volumes is not None and plan_names.is_declined(self.migration, entry.volumes.cluster):
            return True
        return name is not None and plan_names.is_left(components, name)

    def _task(self, name: str, entry: ItemEntry, doc: Document, loc: Loc, order: Order) -> None:
        kind, text = name, ""
        given = [key for key in _TASK_KEYS if getattr(entry, key) is not None]
        if alone := next((key for key in given if key in _METHOD_BY_KEY), ""):
            kind = _METHOD_BY_KEY[alone]
            text = entry.ask or ""
            self.faults += [doc.fault((*loc, key, KEY), f"a task cannot have both {alone} and {key}", repr(key)) for key in given if key != alone]
        elif entry.run is None and {"undo", "timeout", "overrides"}.intersection(given):
            self.faults += [doc.fault((*loc, key, KEY), "needs `run`", repr(key)) for key in given if key != "done"]
        elif entry.run is not None and entry.done is None:
            self.faults.append(doc.fault((*loc, "run", KEY), "needs `done`, a check or a command that decides whether it was successful"))
        elif entry.run is None and (built_in := earlier.built_in_task(name, entry.done)):
            kind = built_in
        elif given:
            kind, text = ("check", entry.done) if entry.run is None and isinstance(entry.done, str) else ("run", "")
            if isinstance(entry.done, str):
                self._check(entry.done, doc, (*loc, "done"))
        elif kind not in self.names.tasks:
            close = did_you_mean(name, sorted(self.names.tasks))
            self.faults.append(doc.fault((*loc, "task"), f"unknown task{close} (your own tasks need ask, run or done)", repr(name)))
        needs = order.read_needs(f"task/{name}", entry.needs, doc, loc, self.faults)
        destination = self._destination(entry.volumes, doc, (*loc, "volumes"), order) if entry.volumes is not None else None
        if destination is not None and destination.side == "target":
            needs += (order.imply(f"task/{name}", Need(f"app/{destination.app}", "committed"), doc, (*loc, "volumes", "app")),)
        run, undo = (commands.read(getattr(entry, key), doc, (*loc, key), self.faults) for key in ("run", "undo"))
        done = entry.done if isinstance(entry.done, str) else next(iter(commands.read(entry.done, doc, (*loc, "done"), self.faults)), "")
        timeout = Commands.timeout if entry.timeout is None else entry.timeout
        own = Commands(commands.with_overrides(run, entry.overrides or {}), done, undo, timeout)
        if entry.overrides and run and own.run == run:
            self.faults.append(doc.fault((*loc, "overrides", KEY), "needs a `helm upgrade` in `run`"))
        copies = tuple(dict.fromkeys(copied.replace("/", "//") if copied.count("/") == 1 else copied for copied in entry.copies or ()))
        window = self.strategy.window if self.strategy is not None else None
        where = _where(doc, (*loc, "task"))
        self.tasks[name] = Task(name, kind, text, needs, where, commands=own, copies=copies, window=window, destination=destination)

    def _destination(self, entry: DestinationEntry, doc: Document, loc: Loc, order: Order) -> Destination | None:
        if entry.app not in order.known["app"]:
            what = f"apps.yaml has no app with this name{did_you_mean(entry.app, order.known['app'])}"
            self.faults.append(doc.fault((*loc, "app"), what, repr(entry.app)))
            return None
        return Destination(entry.app, "source" if entry.cluster == "k3s" else "target", entry.to, tuple(dict.fromkeys(entry.claims)))

    def _check(self, name: str, doc: Document, loc: Loc) -> None:
        """Adds a fault if no check has this name."""
        if name in self.names.tasks and name not in self.names.checks:
            self.faults.append(doc.fault(loc, f"is a task; list it under `do` as `task: {name}`", repr(name)))
        elif name not in self.names.checks:
            self.faults.append(doc.fault(loc, f"unknown check{did_you_mean(name, sorted(self.names.checks))}", repr(name)))


def _without_declined_end(phases: Sequence[Phase], migration: MigrationFile) -> tuple[Phase, ...]:
    """A last phase that would only return volumes goes with its tasks."""
    last = phases[-1]
    is_declined = not (migration.return_volumes or last.items or last.done_when or last.soak)
    return tuple(phases[:-1] if is_declined else phases)


def _with_limits_of_app(task: Task, apps: Mapping[str, App]) -> Task:
    """A relocation is a downtime of its app."""
    if task.destination is None:
        return task
    app = apps[task.destination.app]
    return replace(task, outage=app.outage, window=app.window)


def _why_not_here(key: str, kind: str) -> str:
    if key != "needs":
        return "only a task can have this key"
    return "set the needs of an app in apps.yaml" if kind == "app" else f"a {kind} cannot have needs"


def _node(name: str, entry: NodeEntry, defaults: MachineEntry, doc: Document) -> Node:
    """A node with the settings of all machines, where it has none of its own. Its patches follow those of all machines."""
    chosen = {key: getattr(entry, key) if getattr(entry, key) is not None else getattr(defaults, key) for key in MachineEntry.model_fields}
    chosen["patches"] = [*(patch for patch in defaults.patches or () if patch not in (entry.patches or ())), *(entry.patches or ())]
    if entry.board:  # the size for all machines is that of the disks of VMs
        chosen["disk"] = entry.disk
    settings: dict[str, Any] = {key: tuple(value) if isinstance(value, list) else value for key, value in chosen.items() if value is not None}
    return Node(
        name=name,
        vm=entry.vm or 0,
        becomes=entry.becomes,
        agent=entry.agent,
        board=entry.board or "",
        new=entry.new.model_dump() if entry.new else None,
        where=_where(doc, ("nodes", name)),
        machine=MachineSettings(**settings, common_patches=tuple(defaults.patches or ())),
        mac=entry.mac or "",
        install_disk=entry.install_disk or "",
        config=entry.config or "",
    )


def _method(entry: AppEntry) -> str:
    if entry.method != BY_VOLUMES:
        return entry.method
    ways = {volume.way or COPY for volume in entry.volumes.values()}
    return "handover" if DISK in ways and COPY not in ways else "copy"


def _after_start(entry: AppEntry) -> tuple[AfterStart, ...] | None:
    if entry.after_start is None:
        return None
    return tuple(AfterStart(one.workload, one.ask, one.container or "", tuple(one.command), one.until == "ready") for one in entry.after_start)


def _database(entry: DatabaseEntry) -> DatabaseSettings:
    login = (entry.user, entry.password_variable, entry.password_file, entry.port)
    return DatabaseSettings(entry.engine or "", tuple(str(value or "") for value in login), entry.test_restore)


def _snapshot(entry: AppEntry, doc: Document, loc: Loc, faults: list[Fault]) -> Commands:
    if entry.snapshot is None:
        return Commands()
    run, done = (commands.read(getattr(entry.snapshot, key), doc, (*loc, "snapshot", key), faults, (MOVE,)) for key in ("run", "done"))
    return Commands(run, next(iter(done), ""))


def _places(migration: Document, doubts: int) -> dict[str, str]:
    keys: list[Loc] = [("source", "pods"), ("target", "pods"), ("target", "vip"), *(("doubts", n) for n in range(doubts))]
    return {".".join(map(str, loc)): _where(migration, loc) for loc in keys}


def _where(doc: Document, loc: Loc) -> str:
    return f"{doc.file}:{doc.line(loc)}"


def _cluster(entry: SourceEntry | TargetEntry) -> Cluster:
    products, vms = {role: getattr(entry, role) for role in PRODUCTS}, entry.vms if isinstance(entry, SourceEntry) else {}
    timezone = entry.timezone if isinstance(entry, SourceEntry) else None
    return Cluster(entry.kind, "" if entry.uid == "pending" else entry.uid, entry.facts(), products, vms, entry.names(), timezone or "")


# ---- drafts ----
# A plan with undecided values cannot be loaded yet, so only what selects objects is read from it. `migrate lint` reports its faults.


def draft_app(name: str, entry: Any) -> App:
    """An app with only `select`, `members` and the objects of `leave-behind`."""
    listed, selectors = value_at(entry, "select"), []
    for selector in listed if isinstance(listed, list) else ():
        with suppress(ValidationError):
            valid = SelectorEntry.model_validate(selector)
            selectors.append(Selector(valid.namespace, valid.labels, tuple(valid.names)))
    objects = tuple(text for text in texts_at(entry, "leave-behind") if not text.startswith("/"))
    return App(name, "", texts_at(entry, "members"), 0, 0, select=tuple(selectors), objects_left_behind=objects)


def texts_at(values: Any, path: str) -> tuple[str, ...]:
    """The items of a list; none if the value is no list."""
    found = value_at(values, path)
    return tuple(map(str, found)) if isinstance(found, list) else ()
