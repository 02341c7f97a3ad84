"""Text from arguments, the environment and questions cannot control the terminal."""

import ast
import logging
import sys
import unicodedata
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from portkey_migrate.commands.cli import progress_output
from portkey_migrate.commands.cli.progress_output import EscapedLogs

Migrate = Callable[..., Any]
UNTRUSTED = "x\x1b[2J\n✔ ok | rm -rf /\u202e\x9b31m\udcff"


def control_characters(text: str) -> set[str]:
    return {char for char in text if char != "\n" and (unicodedata.category(char)[0] == "C" or char == "\x7f")}


@pytest.mark.parametrize(
    "arguments",
    [
        (UNTRUSTED,),
        (f"--{UNTRUSTED}",),
        ("status", UNTRUSTED),
        ("status", "-o", UNTRUSTED),
        ("status", "-C", UNTRUSTED),
        ("status", "--state", UNTRUSTED),
        ("advance", UNTRUSTED),
        ("advance", "appp", UNTRUSTED),
        ("advance", f"app/{UNTRUSTED}"),
        ("advance", "app", "x", "--to", UNTRUSTED),
        ("advance", "app", "x", f"--{UNTRUSTED}"),
        ("history", "--since", UNTRUSTED),
        ("resolve", UNTRUSTED, "--as", "done"),
        ("resolve", "1.1", "--as", UNTRUSTED),
        ("rollback", "app", UNTRUSTED, "--dry-run"),
        ("rehearse", "app", "x", "--scenario", UNTRUSTED),
        ("lab", UNTRUSTED),
        ("lab", "wait", UNTRUSTED),
        ("lab", "up", "--world", UNTRUSTED),
        ("lab", "break", UNTRUSTED),
    ],
)
def test_arguments_are_escaped_in_errors(migrate: Migrate, working_folder: Path, arguments: tuple[str, ...]) -> None:
    """Operators paste names from clusters. Part of such a name must not look like a command to run."""
    result = migrate(*arguments)
    assert control_characters(result.out + result.err) == set()
    assert [line for line in (result.out + result.err).split("\n") if line.startswith(("✔", "    or      rm"))] == []


def test_environment_variable_is_escaped(migrate: Migrate, working_folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The first line of `status` contains the folder of the state."""
    monkeypatch.setenv("PORTKEY_MIGRATE_STATE", f"state{UNTRUSTED}")
    result = migrate("status")
    assert (result.status, control_characters(result.out)) == (0, set())
    assert r"statex\x1b[2J\n" in result.out


def test_question_is_escaped_and_indented(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    """It can contain text from a plan or a cluster."""
    monkeypatch.setattr(sys.stdin, "isatty", lambda: True)
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    monkeypatch.setattr(sys.stdin, "readline", lambda: "yes\n")
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.setenv("TERM", "dumb")
    ask = progress_output.prompt(no_input=False)
    assert ask is not None
    assert ask(f"Is {UNTRUSTED} well? {'Nothing is down. ' * 9}[y/N] ") == "yes\n"
    question = capsys.readouterr().err
    assert question.startswith(r"Is x\x1b[2J\n\u2714 ok")
    assert question.endswith("[y/N] ")
    assert control_characters(question) == set()
    assert all(line.startswith("  ") for line in question.split("\n")[1:])


def test_long_progress_line_is_folded_and_indented(capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> None:
    """A terminal would continue it at the left margin, where it could look like another message."""
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.setenv("NO_COLOR", "1")
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    progress_output.ProgressPrinter().show({"event": "note", "text": f"{'x' * 70} Next: migrate rollback all {UNTRUSTED}"})
    first, *continuation = capsys.readouterr().err.rstrip("\n").split("\n")
    assert first == f"  {'x' * 70} Next:"
    assert continuation
    assert all(line.startswith("      ") for line in continuation)


def test_log_messages_of_libraries_are_escaped(capsys: pytest.CaptureFixture[str]) -> None:
    """For example, a warning of urllib3 can quote a reply."""
    EscapedLogs().emit(logging.makeLogRecord({"name": "urllib3", "msg": "cannot parse %s", "args": (UNTRUSTED,)}))
    output = capsys.readouterr().err
    assert output.startswith(r"urllib3: cannot parse x\x1b[2J\n")
    assert (output.count("\n"), control_characters(output)) == (1, set())


PRINTING_FUNCTIONS = ("print", "click.echo", "click.secho", "sys.stdout.write", "sys.stderr.write", "write_to_stderr", "input")


def test_only_one_module_prints_variable_text(repo: Path) -> None:
    """It escapes the text. `commands/cli/root.py` prints only the help and the version, and `write_to_stderr` counts as printing."""
    violations, exempt = (
        [],
        ("commands/cli/printing.py", "commands/cli/root.py", "commands/cli/closed_pipes.py", "commands/cli/live_lines.py"),
    )  # the last two print for the first
    for file in sorted((repo / "portkey_migrate").rglob("*.py")):
        path = file.relative_to(repo / "portkey_migrate").as_posix()
        if path in exempt or path.startswith(("lab/", "rehearsal/")) or '__name__ == "__main__"' in file.read_text():
            continue
        if not any(f"{function}(" in file.read_text() for function in PRINTING_FUNCTIONS):
            continue
        for node in ast.walk(ast.parse(file.read_text())):
            called = ast.unparse(node.func) if isinstance(node, ast.Call) else ""
            prints = called in PRINTING_FUNCTIONS
            if isinstance(node, ast.Call) and prints and not (node.args and isinstance(node.args[0], ast.Constant)):
                violations.append(f"{path}:{node.lineno}: {called}")
    assert violations == []
