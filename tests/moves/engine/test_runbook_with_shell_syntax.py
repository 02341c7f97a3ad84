"""Operators paste commands of the rollback runbook into a shell. A name from a cluster must not run as a command there."""

import os
import re
import subprocess
from collections.abc import Sequence
from itertools import pairwise
from pathlib import Path
from typing import Any

import pytest

from portkey_migrate.apps.fence import Fence
from portkey_migrate.core.items import Undo
from portkey_migrate.core.model import Change, Ref
from portkey_migrate.journal.rows import NewRow
from portkey_migrate.moves.recorded.stored_items import to_data
from portkey_migrate.moves.rollback import runbook
from portkey_migrate.systems.kube.kubectl_commands import commands_for

NAMES = [
    "x;touch OWNED", "$(touch OWNED)", "`touch OWNED`", "';touch OWNED;'", '";touch OWNED;"', "x\n   ```\ntouch OWNED\n```\n", "x\r```\rtouch OWNED",
    "x\u2028touch OWNED", "\x1b[201~\ntouch OWNED\n", "--all", "EOF\ntouch OWNED\nEOF", "\\", "'", "x\x7f", "{touch,OWNED}",
]  # fmt: skip
KUBECTL = {"source": ("kubectl", "--context", "k3s"), "target": ("kubectl", "--context", "talos")}


class Cluster:
    """The part of a cluster that the runbook uses."""

    def manual_commands(self, change: Change) -> Sequence[Sequence[str]]:
        return commands_for(change, KUBECTL)


def changes(name: str) -> list[Change]:
    """Changes that contain the name in each place where the runbook can show text from a cluster."""
    return [
        Change(Ref("target", "ConfigMap", name, name), {}, None),
        Change(Ref("target", "ConfigMap", name, name), None, {"data.a": name, "metadata.annotations.b": name}),
        Change(Ref("source", "Ingress", "ns", name), {"spec.rules": []}, {"spec.rules": [{"host": name}], f"metadata.annotations.{name}": name}),
        Change(Ref("source", "Deployment", "ns", name), {"spec.replicas": 0}, {"spec.replicas": 1}),
        Change(Ref("target", "Secret", "ns", "keys"), None, {"type": "Opaque"}, {"copy-of": f"source/ns/{name}"}),
        Change(Ref("target", "Operation", "argocd", name), {"queued": "pm-1"}, {"queued": None}),
    ]


def runbook_with(name: str) -> str:
    rows = [NewRow(f"undo:{name}", to_data(Undo(Fence("source", "ns", on=True))), change) for change in changes(name)]
    systems: Any = dict.fromkeys(("source", "target"), Cluster())
    return runbook.Runbook("app/speedtest", rows, {}, systems).text("planned", "migrate rollback app speedtest --to planned", "real")


def lines_of_code_blocks(text: str) -> list[str]:
    """A code block ends at a line that contains only the fence, as in CommonMark."""
    in_block, lines = False, []
    for line in re.split(r"\r\n|\n|\r", text):
        if re.fullmatch(r" {0,3}`{3,}[ \t]*", line):
            in_block = not in_block
        elif in_block:
            lines.append(line)
    assert not in_block
    return lines


@pytest.mark.parametrize("name", NAMES)
def test_name_adds_no_line_to_the_runbook(name: str) -> None:
    """All characters are printable."""
    text = runbook_with(name)
    assert len(text.split("\n")) == len(runbook_with("plain").split("\n"))
    assert all(line.isprintable() for line in text.split("\n"))
    assert len(lines_of_code_blocks(text)) == 2 * len(changes(name))


@pytest.mark.world("subprocess")
@pytest.mark.parametrize("name", NAMES)
def test_pasted_runbook_runs_no_command_from_a_name(name: str, tmp_path: Path) -> None:
    """No name becomes an option of kubectl either."""
    argument_log = tmp_path / "typed"
    for program in ("kubectl", "jq"):
        (tmp_path / program).write_text(f"#!/bin/sh\nfor word; do printf '%s\\n' \"$word\"; done >> '{argument_log}'\n")
        (tmp_path / program).chmod(0o755)
    working_folder = tmp_path / "pasted"
    working_folder.mkdir()
    env = {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
    subprocess.run(
        ["sh"], input="\n".join(lines_of_code_blocks(runbook_with(name))), text=True, cwd=working_folder, env=env, check=True, capture_output=True
    )
    assert list(working_folder.iterdir()) == []
    arguments = argument_log.read_text().splitlines()
    assert arguments.count("--context") >= 2 * len(changes(name))
    assert [before for before, word in pairwise(arguments) if word == "--all" and before != "-n"] == []
