"""Runs each command that prints JSON, in the lab. `python -m tests.releases.json_keys` adds today's keys to json_keys.json."""

import json
import shutil
import tempfile
from pathlib import Path

from tests.releases import interface
from tests.support.lab_operator import REPO, lab_operator

RECORDED = Path(__file__).with_suffix(".json")
COMMANDS = (
    "doctor",
    "lint",
    "roles",
    "roles source",
    "announce",
    "graph app",
    "plan",
    "plan app alpha",
    "preflight app alpha",
    "advance app nobody",
    "advance app alpha --events jsonl",
    "advance app/alpha --events jsonl",
    "status",
    "status app alpha",
    "report",
    "history app alpha",
    "pin",
    "trust",
    "init",
    "resolve 99.9 --as done",
    "rollback app alpha --dry-run",
    "rollback app alpha --events jsonl",
)


def results(folder):
    """Command → its exit status and the keys of its output."""
    home = shutil.copytree(REPO / "tests/plans/two-apps", folder / "home")
    with lab_operator(folder, "small", home) as operator:
        ended = {command: operator.run_command(*command.split(), "-o", "json") for command in COMMANDS}
    return {command: {"status": result.code, "keys": _keys(result)} for command, result in ended.items()}


def _keys(result):
    """The values of an undo are fields of the object that a step has changed. They depend on the step, and are not keys of `migrate`."""
    return sorted(key for key in interface.output_keys(result.out, result.err) if ".undo[].values." not in key)


def recorded():
    return json.loads(RECORDED.read_text())


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        known = recorded()
        for line, today in results(Path(temporary)).items():
            before = known.setdefault(line, today)
            before["keys"] = sorted({*before["keys"], *today["keys"]})
    RECORDED.write_text(json.dumps(known, indent=1) + "\n")
