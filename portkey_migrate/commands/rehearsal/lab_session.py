"""`migrate lab`: starts a lab in the background, sends it control requests, and stops it."""

import json
import os
import select
import signal
import socket
import sys
import time
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from portkey_migrate.commands.cli import paths
from portkey_migrate.commands.rehearsal import lab_sockets, run, subjects
from portkey_migrate.commands.rehearsal.processes import LAB, STATE, control_request
from portkey_migrate.commands.rehearsal.rehearse import SCENARIOS_ARE_LISTED, refuse_unknown_names
from portkey_migrate.commands.session.plan_files import load_plan
from portkey_migrate.core.errors import Unreachable, Usage
from portkey_migrate.core.plan.faults import did_you_mean
from portkey_migrate.lab import faults
from portkey_migrate.lab.connection.frames import pack
from portkey_migrate.lab.worlds import catalog as worlds
lazy from portkey_migrate.lab.scenarios import catalog as scenarios

_START_TIMEOUT = 300.0  # seconds of real time for the start of a lab, on a busy machine too
_END_TIMEOUT = 300.0  # seconds of real time for its end
_SIDES = {"source": "K3s", "target": "Talos", "none": "down"}
#: Socket → process of the labs that this process started. Not stored in a file: later the number may belong to another process.
_started: dict[str, int] = {}


def up(*, world: str, seed: int, folder: Path) -> dict[str, str]:
    """Starts a lab. Returns the two variables to export. `folder`: the one that contains the plan."""
    refuse_unknown_names(run.RehearsalRequest("", seed, world))
    state = run.empty_journal_folder(run.journal_folder(folder, world, seed))
    path = lab_sockets.make(state)
    world_name = str(Path(world).absolute()) if Path(world).suffix else world
    # -P: else Python searches modules in the current directory first, and that may be a cloned repository.
    argv = [sys.executable, "-P", "-m", "portkey_migrate.lab", "--socket", path, "--control", lab_sockets.control_of(path), "--state", str(state)]
    _started[path] = _spawn([*argv, "--world", world_name, "--seed", str(seed)], state / "lab.log")
    try:
        _wait_until_ready(path, state / "lab.log")
    except BaseException:
        _wait_for_exit(path, kill=True)
        lab_sockets.remove(state)
        raise
    return {LAB: path, STATE: str(state)}


def first_command(world: str) -> str:
    """What to run first. The checks need both clusters, and in some worlds a task of the plan creates the new one."""
    if is_for_single_apps(world):
        return "migrate preflight app speedtest"
    return "migrate advance" if worlds.facts(world)["clusters"]["target"].get("starts") else "migrate preflight"


def is_for_single_apps(world: str) -> bool:
    """Whether it is a world of the example in which Talos exists already. The phases of the example would create it."""
    return world in ("portkey", "portkey-apps", "portkey-as-found")


def kubeconfig(exports: dict[str, str]) -> str:
    """The kubeconfig of the lab that `up` started."""
    return str(Path(exports[LAB]).with_name("kubeconfig"))


def _spawn(argv: list[str], log: Path) -> int:
    """Starts a process that outlives this command. `subprocess` expects that its caller waits for the end."""
    to_log = os.O_WRONLY | os.O_CREAT | os.O_TRUNC
    files = [(os.POSIX_SPAWN_OPEN, 0, os.devnull, os.O_RDONLY, 0), (os.POSIX_SPAWN_OPEN, 1, str(log), to_log, 0o600), (os.POSIX_SPAWN_DUP2, 1, 2)]
    return os.posix_spawn(argv[0], argv, os.environ, file_actions=files)


def _wait_until_ready(path: str, log: Path) -> None:
    deadline = time.monotonic() + _START_TIMEOUT
    while not lab_sockets.is_running(path):
        if os.waitpid(_started[path], os.WNOHANG)[0]:
            del _started[path]  # it has ended, so another process can get its number
        if path not in _started or time.monotonic() > deadline:
            raise Unreachable("the lab did not start", trace=log.read_text()[-1000:], hint="migrate lab up")
        select.select([], [], [], 0.02)


def _wait_for_exit(path: str, *, kill: bool = False) -> None:
    """Waits for the end of the lab's process, if this process started it."""
    pid = _started.pop(path, None)
    if pid is not None:
        if kill:
            os.kill(pid, signal.SIGKILL)
        os.waitpid(pid, 0)


def ask(action: str, **parameters: Any) -> Any:
    """Sends one control request to the lab of this shell."""
    path = os.environ.get(LAB)
    if not path:
        raise Usage("no lab runs in this shell", why=f"{LAB} is not set", hint="migrate lab up")
    try:
        with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as connection:
            connection.connect(lab_sockets.control_of(path))
            header, body = control_request(connection, action, parameters)
    except OSError as error:
        raise Unreachable("the lab does not answer", why=f"{path}: {error}", hint="migrate lab up") from None
    if "error" in header:
        raise Usage(f"the lab refused: {header['error']}", hint="migrate lab verdict")
    return json.loads(body) if body else None


def wait(seconds: float) -> str:
    now = ask("advance", seconds=seconds)
    if state := os.environ.get(STATE):
        lab_sockets.record_time(Path(state), now)
    return f"It is {datetime.fromtimestamp(now, UTC):%a %Y-%m-%d %H:%M:%S} UTC in the lab"


def users() -> list[str]:
    """Which cluster serves the users of each app now, one line for each app."""
    out = []
    for app, data in sorted(ask("users").items()):
        requests = data["acknowledged"]
        answered = f"requests answered: {requests['source']} by K3s, {requests['target']} by Talos"
        out.append(f"{app:<16} {_SIDES[data['serves']]:<7} https://{data['host']}  {answered}")
    return out


def break_(name: str, app: str = "") -> str:
    """Applies a scenario to an app (by default the first one of the world), or plans a fault: KIND@N hits the Nth such call from now."""
    if name in scenarios.names():
        ask("scenario", name=name, app=app)
        return f"Applied the scenario {name}{f' to {app}' if app else ''}"
    try:
        planned = faults.parse_fault(name)
    except ValueError as error:
        why = f"there is no scenario {name}{did_you_mean(name, scenarios.names())}; {SCENARIOS_ARE_LISTED}"
        raise Usage(str(error), why=why, hint="migrate lab break target-ingress-down") from None
    ask("break", fault=planned.kind, nth=planned.nth or 1)
    return f"{planned.kind} will hit the {_nth(planned.nth or 1)} {'watch' if planned.counts == 'watch' else 'mutating call'} from now"


def _nth(n: int) -> str:
    return f"{n}{'th' if n % 100 // 10 == 1 else {1: 'st', 2: 'nd', 3: 'rd'}.get(n % 10, 'th')}"


def verdict() -> dict[str, Any]:
    """The verdict on all moves so far, with those keys of a Rehearsal that apply."""
    plan = load_plan(paths.home(None))
    entries = subjects.read_subjects(Path(os.environ.get(STATE, "")))
    moved = [subject for subject, entry in entries.items() if subject.startswith("app/") and entry.state != "planned"]
    apps = [run.app_to_judge(app, entries[subject].state) for subject in moved if (app := plan.apps.get(subject.partition("/")[2]))]
    machines = any(subject.startswith("node/") for subject in entries)
    result = ask("verdict", request={"apps": apps, "machines": machines, "leave_behind": dict(plan.leave_behind)})
    return run.document_of(result, ask("stats"), ask("fingerprint"))


def down() -> None:
    """Stops the lab of this shell and removes its files, even if it has crashed. The journal stays."""
    path, state = os.environ.get(LAB, ""), os.environ.get(STATE, "")
    if not path or not state or lab_sockets.recorded_socket(Path(state)) != path:
        reason = f"{LAB} and {STATE} name no lab that `migrate lab up` started" if path or state else f"{LAB} is not set"
        raise Usage("no lab runs in this shell", why=reason, hint=(f"unset {LAB} {STATE}", "migrate lab up") if path or state else "migrate lab up")
    lab_sockets.check(path)
    _stop(path)
    _wait_for_exit(path)
    lab_sockets.remove(Path(state))


def _stop(path: str) -> None:
    """Sends the lab a request to end, and waits until it has closed its sockets. Returns at once if it is not running."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as connection:
        connection.settimeout(_END_TIMEOUT)
        try:
            connection.connect(lab_sockets.control_of(path))
            connection.sendall(pack({"do": "quit"}))
            while connection.recv(1 << 18):
                pass
        except TimeoutError:
            raise Unreachable("the lab has not stopped", why="a command may still be running in it", hint="migrate lab down") from None
        except OSError:
            return
