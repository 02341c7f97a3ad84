"""The control requests of a rehearsal: copies, time, faults and the verdict. This is its only access to the simulation."""

from __future__ import annotations

import json
from pathlib import Path
from typing import TYPE_CHECKING, Any

from portkey_migrate.lab import copies
from portkey_migrate.lab.faults import FAULTS, PlannedFault

if TYPE_CHECKING:
    from portkey_migrate.lab.connection.frames import Frame, Header
    from portkey_migrate.lab.connection.server import Server


def answer(server: Server, request: Header) -> Frame:
    """Answers one request. An error is returned to the caller, and the lab continues."""
    try:
        answer = _REQUESTS[request["do"]](server, request)
    except Exception as error:  # noqa: BLE001 (the rehearsal shows it)
        return {"error": f"{type(error).__name__}: {error}", "trace": _trace(error)}, b""
    return {"now": server.world.now, "ok": True}, json.dumps(answer, default=str).encode()


def _trace(error: BaseException) -> str:
    import traceback

    return "".join(traceback.format_exception(error))


def _quit(server: Server, _: Header) -> None:
    server.quitting = True


def _save(server: Server, request: Header) -> None:
    with_state = request.get("state", True)
    copies.save(server.world, server.points.state if with_state else None, Path(request["path"]), server.points.operator if with_state else None)


def _advance(server: Server, request: Header) -> float:
    until = request["until"] if "until" in request else server.world.now + request["seconds"]
    server.world.run_until(until)
    return server.world.now


def _run_duplicates(server: Server, _: Header) -> int:
    """Advances the clock until no delayed duplicate is left."""
    world = server.world
    count = len(world.delayed_calls)
    while world.delayed_calls:
        world.step()
    return count


def _verdict(server: Server, request: Header) -> Any:
    from portkey_migrate.lab.verdict.judge import verdict

    return verdict(server.world, request["request"])


def _outages(server: Server, request: Header) -> Any:
    """Each outage of an app, with the number of API calls and commits of `migrate` in it."""
    from portkey_migrate.lab.environment import environment_of

    world = server.world
    times = {"api_calls": world.calls_sent, "commits": [point.t for point in server.points.recorded if point.what == "commit"]}
    return [
        {"seconds": end - start, **{name: sum(start <= time < end for time in moments) for name, moments in times.items()}}
        for start, end in environment_of(world).users.outages(request["app"], world.started, world.now)
    ]


def _users(server: Server, _: Header) -> Any:
    from portkey_migrate.lab.verdict.judge import users

    return users(server.world)


def _fingerprint(server: Server, _: Header) -> Any:
    from portkey_migrate.lab.verdict.fingerprint import fingerprint

    return fingerprint(server.world)


def _differences(server: Server, request: Header) -> Any:
    """Differences from a saved copy. The caller has advanced both until nothing changes any more."""
    from portkey_migrate.lab.verdict.fingerprint import differences

    return differences(copies.load(Path(request["copy"])), server.world)


def _ledger(server: Server, request: Header) -> Any:
    ledger = server.world.store.ledger
    return ledger if not request.get("ours") else [line for line in ledger if line["session"]]


def _break(server: Server, request: Header) -> Any:
    """Plans a fault for the next call that it can hit."""
    world = server.world
    counts = FAULTS[request["fault"]].counts
    world.faults.planned.append(PlannedFault(request["fault"], world.faults.counted[counts] + request.get("nth", 1)))
    return world.faults.planned[-1].data


def _scenario(server: Server, request: Header) -> None:
    from portkey_migrate.lab.scenarios import catalog as scenarios

    scenarios.apply(server.world, request["name"], request.get("app", ""))


def _faults(server: Server, request: Header) -> None:
    faults = server.world.faults
    faults.planned = [PlannedFault(one["kind"], one["nth"]) for one in request["planned"]]
    faults.lands_after = request.get("lands_after", "")


def _record(server: Server, request: Header) -> None:
    server.points.record_into = Path(request["dir"]) if request.get("dir") else None


def _stop_at(server: Server, request: Header) -> None:
    server.points.stop_at, server.points.stopped = request.get("point", 0), False
    server.points.stop_in_doubt = request.get("in_doubt", False)


def _points(server: Server, _: Header) -> Any:
    return [point.data for point in server.points.recorded]


def _is_stopped(server: Server, _: Header) -> bool:
    return server.points.stopped


def _resume(server: Server, _: Header) -> None:
    server.points.stopped, server.points.stop_at = False, 0


def _resolve(server: Server, request: Header) -> str:
    """The address that DNS gives users for a host."""
    from portkey_migrate.lab.environment import environment_of

    return environment_of(server.world).dns.resolve(request["host"])


def _set_dns(server: Server, request: Header) -> None:
    """Sets a host's address in DNS, as an operator does by hand."""
    from portkey_migrate.lab.environment import environment_of

    environment = environment_of(server.world)
    environment.dns.point(request["host"], request["address"])
    environment.users.update(server.world)


def _stats(server: Server, _: Header) -> Any:
    world = server.world
    return {
        "now": world.now,
        "since": world.started,
        "seed": world.seed,
        "name": world.name,
        "api_calls": len(world.calls_sent),
        "calls_by_cluster": dict(world.calls_by_cluster),
        "counted": world.faults.counted,
        "delayed_calls": len(world.delayed_calls),
        "faults": [line.data for line in world.faults.planned],
        "sessions": list(server.sessions),
        "reported": sorted(server.reported),
        "commands": world.sessions,
    }


_REQUESTS: dict[str, Any] = {
    "quit": _quit,
    "save": _save,
    "advance": _advance,
    "land-duplicates": _run_duplicates,
    "verdict": _verdict,
    "outages": _outages,
    "users": _users,
    "fingerprint": _fingerprint,
    "differences": _differences,
    "ledger": _ledger,
    "break": _break,
    "scenario": _scenario,
    "faults": _faults,
    "record": _record,
    "stop-at": _stop_at,
    "points": _points,
    "held": _is_stopped,
    "let-go": _resume,
    "resolve": _resolve,
    "point": _set_dns,
    "stats": _stats,
}
