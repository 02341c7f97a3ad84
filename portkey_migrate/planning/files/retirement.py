"""Machines that get no Talos. They stay in K3s until its end, so their apps and data move like any others."""

from collections.abc import Iterator, Sequence

from portkey_migrate.core.errors import Refused, Usage
from portkey_migrate.core.hints import Hint
from portkey_migrate.core.text import listed, shell_line
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.platform.installs import Item, tasks_before_k3s_ends

_ON_OTHER_MACHINES = Hint("migrate init --target-context NAME", "when Talos runs on another machine")
_NOT_IN_AN_EVENING = (
    "An all-at-once migration converts every K3s node. To use it, first move what runs on {0} to other nodes, and delete its Node object"
)


def check_named_machines(home: Home, command: Sequence[str]) -> None:
    """Raises `Usage` unless a plan can follow --retire and --board. `command`: the words of `migrate init` that select the home."""
    names = [machine.name for machine in home.machines]
    if unknown := sorted({*home.retired, *home.overlays} - {*names}):
        raise Usage(f"K3s has no node {listed(unknown)}", why=f"it has {', '.join(names)}", hint="migrate init --help")
    if home.retired and home.target is not None:
        raise Usage("no node has to be retired", why="the plan converts none if the Talos cluster already exists", hint=shell_line(command))
    if home.retired and not home.converted:
        raise Usage("no node is left for Talos", why="--retire names every K3s node", hint=_ON_OTHER_MACHINES)
    if home.retired and home.all_at_once:
        why = _NOT_IN_AN_EVENING.format(listed(home.retired))
        raise Usage("only a rolling migration can retire a node", why=why, hint=_retire(command, home.retired))


def refuse_boards_without_overlay(home: Home, command: Sequence[str]) -> None:
    boards = [machine for machine in home.converted if machine.lacks_overlay]
    if not boards:
        return
    names = [board.name for board in boards]
    described = [f"{board.name} ({board.model or 'ARM without UEFI'})" for board in boards]
    what = f"Talos has no overlay for {listed(described)}"
    same_plan = ["--strategy=all-at-once"] if home.all_at_once else [f"--retire={name}" for name in home.retired]
    by_other_name = Hint(shell_line([*command, *same_plan, "--board", f"{names[0]}=OVERLAY"]), "if Talos knows it by another name")
    if boards == home.converted:
        raise Refused(what, why="a board cannot boot Talos without one, so no K3s node can be converted", hint=[_ON_OTHER_MACHINES, by_other_name])
    why = "a board cannot boot Talos without one. If you retire the board, it stays in K3s until its apps have moved to the other nodes, one by one"
    why += f". {_NOT_IN_AN_EVENING.format(listed(names))}" if home.all_at_once else ""
    raise Refused(what, why=why, hint=[_retire(command, [*home.retired, *names]), by_other_name])


def _retire(command: Sequence[str], names: Sequence[str]) -> str:
    return shell_line([*command, *(f"--retire={name}" for name in names)])


def end_of_k3s(home: Home, machines: Sequence[str]) -> Iterator[Item]:
    """The last rows of a plan that retires machines. `machines`: those that are still to be converted."""
    yield Item({"task": "nothing-is-forgotten", "done": "everything-is-assigned"}, "blocks while a workload, PVC or route would be lost with K3s")
    if machines:
        question = f"After you convert {listed(machines)}, an app can be rolled back only if the K3s disks were kept. Does each app work on Talos?"
        yield Item({"task": "k3s-may-end", "ask": question})
    yield from tasks_before_k3s_ends(home)
    yield from (Item({"node": name, "to": "joined"}) for name in machines)
    names = ", ".join(home.retired)
    question = f"Are you sure that nothing (such as a share or a DNS record) needs {names}? Then run `migrate finish`, and switch off {names}."
    yield Item({"task": "retire-machines", "ask": question})
