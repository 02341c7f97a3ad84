"""`ansible-playbook`: runs the operator's own playbooks. Of the modules it knows those that run a command, and `debug`.

Reproduces facts/platform-components#ansible.
"""

import shlex
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from fnmatch import fnmatch
from pathlib import Path
from typing import Any

import yaml

from portkey_migrate.lab.calls import Result
from portkey_migrate.lab.commands import command_line as options
from portkey_migrate.lab.commands.command_line import FLAG, VALUE, UsageError
from portkey_migrate.lab.world import Simulation

_OPTIONS = {"inventory": VALUE, "limit": VALUE, "extra-vars": VALUE, "tags": VALUE, "check": FLAG, "diff": FLAG, "verbose": FLAG, "become": FLAG}
_SHORT = {"i": "inventory", "l": "limit", "e": "extra-vars", "t": "tags", "C": "check", "D": "diff", "v": "verbose", "b": "become"}
_COMMANDS = ("command", "ansible.builtin.command", "shell", "ansible.builtin.shell")
_NO_CHANGE = ("debug", "ansible.builtin.debug")
_WIDTH = 80
#: Words of a task that name no module.
_KEYWORDS = frozenset({"name", "when", "register", "changed_when", "failed_when", "delegate_to", "run_once", "become", "tags", "args", "no_log"})


class AnsibleError(Exception):
    """The text after `ERROR! `, and the exit status."""

    def __init__(self, message: str, code: int = 1) -> None:
        super().__init__(message)
        self.code = code


@dataclass
class _Run:
    """What a run prints, and how often each host had which result."""

    lines: list[str] = field(default_factory=list)
    hosts: dict[str, dict[str, int]] = field(default_factory=dict)

    def head(self, text: str) -> None:
        self.lines += ["", f"{text} {'*' * max(3, _WIDTH - len(text) - 1)}"]

    def report(self, host: str, line: str, *results: str) -> None:
        self.lines.append(line)
        numbers = self.hosts.setdefault(host, dict.fromkeys(("ok", "changed", "unreachable", "failed", "skipped", "rescued", "ignored"), 0))
        for result in results:
            numbers[result] += 1


def changes(world: Simulation, argv: Sequence[str]) -> bool:
    return "--check" not in argv and "-C" not in argv


def ansible_playbook(world: Simulation, argv: Sequence[str], stdin: str) -> Result:
    takes, run = world.latency("ansible"), _Run()
    try:
        arguments = _parsed(argv)
        groups = _inventory(arguments.all("inventory"))
        limit = arguments.get("limit")
        if limit and not list(_matching(groups, limit)):
            warning = f"[WARNING]: Could not match supplied host pattern, ignoring: {limit}\n"
            message = "ERROR! Specified inventory, host pattern and/or --limit leaves us with no hosts to target.\n"
            return {"code": 1, "stdout": "", "stderr": warning + message, "takes": takes}
        code = 0
        for playbook in arguments.words:
            for play in _plays(playbook):
                hosts = [one for one in _matching(groups, str(play.get("hosts", "all"))) if not limit or one in set(_matching(groups, limit))]
                hosts = [] if world.environment.playbooks_match_nothing else hosts
                code = code or _play(world, run, play, hosts, check=arguments.on("check"))
    except UsageError as error:
        return {"code": 2, "stdout": "", "stderr": f"usage: ansible-playbook [-h]\nansible-playbook: error: {error}\n", "takes": takes}
    except AnsibleError as error:
        return {"code": error.code, "stdout": "", "stderr": f"ERROR! {error}\n", "takes": takes}
    run.head("PLAY RECAP")
    run.lines += [f"{host:<26} : {'  '.join(f'{name}={n}' for name, n in numbers.items())}" for host, numbers in sorted(run.hosts.items())]
    return {"code": code, "stdout": "\n".join([*run.lines, "", ""]), "stderr": "", "takes": takes}


def _parsed(argv: Sequence[str]) -> options.Arguments:
    arguments = options.parse(argv[1:], _OPTIONS, _SHORT)
    if not arguments.words:
        raise UsageError("the following arguments are required: playbook")
    return arguments


def _play(world: Simulation, run: _Run, play: Mapping[str, Any], hosts: list[str], *, check: bool) -> int:
    """Runs one play. A play that matches no host is skipped, and that is no failure."""
    run.head(f"PLAY [{play.get('name', play.get('hosts', 'all'))}]")
    if not hosts:
        run.lines.append("skipping: no hosts matched")
        return 0
    if play.get("gather_facts", True):
        run.head("TASK [Gathering Facts]")
        for host in hosts:
            run.report(host, f"ok: [{host}]", "ok")
    failed: set[str] = set()
    for task in play.get("tasks") or ():
        module = next((key for key in task if key not in _KEYWORDS), "")
        if module not in (*_COMMANDS, *_NO_CHANGE):
            raise AnsibleError(
                f"couldn't resolve module/action '{module}'. This often indicates a misspelling, missing collection, or incorrect module path.", 4
            )
        run.head(f"TASK [{task.get('name', module)}]")
        for host in [one for one in hosts if one not in failed][: 1 if task.get("run_once") else None]:
            result = _task(world, module, task[module], check=check)
            if result:
                failed.add(host)
                run.report(host, f'fatal: [{host}]: FAILED! => {{"changed": true, "msg": "non-zero return code", "stderr": "{result}"}}', "failed")
            elif module in _NO_CHANGE:
                run.report(host, f"ok: [{host}]", "ok")
            elif check:
                run.report(host, f"skipping: [{host}]", "skipped")
            else:
                run.report(host, f"changed: [{host}]", "ok", "changed")
    return 2 if failed else 0


def _task(world: Simulation, module: str, value: Any, *, check: bool) -> str:
    """Runs the command of a task, to its end. Returns its error, or "" after a success."""
    if module in _NO_CHANGE or check:
        return ""
    given = value if isinstance(value, dict) else {"cmd": value}
    argv = list(map(str, given["argv"])) if "argv" in given else shlex.split(given["cmd"])
    command = world.commands.get(argv[0])
    if command is None:
        return f"[Errno 2] No such file or directory: '{argv[0]}'"
    result = command(world, argv, "")
    if "then" in result:
        result = command(world, result["then"], "")
    if "then" in result:  # the lab's time does not advance while a playbook runs
        raise AnsibleError(f"not built yet: a command that waits for the cluster, in a playbook of the lab: {shlex.join(argv)}", 250)
    return str(result["stderr"].strip().replace('"', "'")) if result["code"] else ""


def _plays(playbook: str) -> list[dict[str, Any]]:
    try:
        found = yaml.safe_load(Path(playbook).read_text(encoding="utf-8"))
    except OSError:
        raise AnsibleError(f"the playbook: {playbook} could not be found") from None
    except yaml.YAMLError as error:
        raise AnsibleError(f"We were unable to read either as JSON nor YAML: {str(error).splitlines()[0]}", 4) from None
    if not isinstance(found, list):
        raise AnsibleError("A playbook must be a list of plays, got a <class 'dict'> instead", 4)
    return found


def _inventory(sources: Sequence[str]) -> dict[str, list[str]]:
    """The hosts of each group. A source is a file in YAML or INI, or a list of hosts that ends with a comma."""
    groups: dict[str, list[str]] = {"all": []}
    for source in sources:
        if "," in source:
            groups["all"] += [one for one in source.split(",") if one]
            continue
        try:
            text = Path(source).read_text(encoding="utf-8")
        except OSError:
            raise AnsibleError(f"Unable to parse {source} as an inventory source") from None
        pairs = _ini(text) if Path(source).suffix not in (".yaml", ".yml") else _yaml(yaml.safe_load(text) or {})
        for group, host in pairs:
            for name in dict.fromkeys((group, "all")):
                if host not in groups.setdefault(name, []):
                    groups[name].append(host)
    return groups


def _yaml(groups: Mapping[str, Any], parents: tuple[str, ...] = ()) -> Iterator[tuple[str, str]]:
    for name, group in groups.items():
        for host in (group or {}).get("hosts") or ():
            yield from ((one, host) for one in (*parents, name))
        yield from _yaml((group or {}).get("children") or {}, (*parents, name))


def _ini(text: str) -> Iterator[tuple[str, str]]:
    group = "ungrouped"
    for line in (line.partition("#")[0].strip() for line in text.splitlines()):
        if line.startswith("["):
            group = line.strip("[]")
        elif line and ":" not in group:
            yield group, line.split()[0]


def _matching(groups: Mapping[str, list[str]], pattern: str) -> Iterator[str]:
    """The hosts of a pattern: names, groups, `*`, and `!` for exceptions."""
    parts = [one for one in pattern.replace(",", ":").split(":") if one]
    for host in groups["all"]:
        names = [host, *(group for group, hosts in groups.items() if host in hosts)]
        wanted = any(fnmatch(name, part) for part in parts if part[0] not in "!&" for name in names)
        if wanted and not any(fnmatch(name, part[1:]) for part in parts if part[0] == "!" for name in names):
            yield host
