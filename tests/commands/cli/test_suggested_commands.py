"""All commands that `migrate` or its docs suggest are valid."""

import ast
import re
import shlex
from collections.abc import Iterator
from pathlib import Path

import click
import pytest

import portkey_migrate
from portkey_migrate.commands.cli import subjects
from portkey_migrate.commands.cli.root import root

CODE = Path(portkey_migrate.__file__).parent
REPOSITORY = CODE.parent
#: Hints may also suggest commands of other programs.
OTHER_PROGRAMS = tuple(
    f"{name} " for name in ("kubectl", "pip", "export", "ls", "mv", "$EDITOR", "kill", "talosctl", "git", "unset", "chmod", "df", "install", "sudo")
)


def _fill_placeholders(node: ast.expr) -> str | None:
    """The value of a string expression in which each placeholder is replaced by a suitable name."""
    if isinstance(node, ast.Constant):
        return node.value if isinstance(node.value, str) else None
    if isinstance(node, ast.BinOp):
        left, right = _fill_placeholders(node.left), _fill_placeholders(node.right)
        return None if left is None or right is None else left + right
    if isinstance(node, ast.IfExp):
        return _fill_placeholders(node.body)
    if not isinstance(node, ast.JoinedStr):
        return None
    text = ""
    for part in node.values:
        text += str(part.value) if isinstance(part, ast.Constant) else _suitable_name(text)
    return text


def _suitable_name(before: str) -> str:
    last = before.split(" ")[-2] if before.endswith(" ") and before.strip() else ""
    if before == "":
        return "kubectl"
    if before.rstrip().endswith(("app", "task", "phase", "node")) or before.endswith("/"):
        return "speedtest"
    if last in ("app", "node", "task", "phase") or before.endswith("migrate advance app "):
        return "speedtest"
    return {
        "migrate": "advance",
        "--confirm": "portkey",
        "resolve": "7.4",
        "--as": "done",
        "--to": "prepared",
        "--seed": "7",
        "--state": "state",
        "-C": ".",
        "--kill": "12",
        "wait": "48h",
        "roles": "source",
    }.get(last, "source" if before.endswith("--") else "app/speedtest")


def _hints(nodes: list[ast.AST]) -> Iterator[tuple[int, str]]:
    for node in nodes:
        if isinstance(node, ast.keyword) and node.arg == "hint":
            yield from ((node.value.lineno, text) for text in map(_fill_placeholders, _alternatives(node.value)) if text)


def _alternatives(value):
    match value:
        case ast.IfExp():
            return [*_alternatives(value.body), *_alternatives(value.orelse)]
        case ast.Tuple():
            return [command for element in value.elts for command in _alternatives(element)]
        case ast.Call(func=ast.Name(id="Hint")):
            return value.args[:1]
    return [value]


def _texts_with_a_command(nodes: list[ast.AST]) -> Iterator[tuple[int, str]]:
    """All texts that begin with `migrate `."""
    parts_of_f_strings = {id(part) for node in nodes if isinstance(node, ast.JoinedStr) for part in ast.walk(node) if isinstance(part, ast.Constant)}
    for node in nodes:
        if isinstance(node, ast.Constant | ast.JoinedStr) and id(node) not in parts_of_f_strings:
            text = _fill_placeholders(node)
            if text and text.startswith("migrate ") and "\n\n" not in text:
                yield node.lineno, text


def _commands_in_code() -> tuple[list[tuple[str, str]], list[tuple[str, str]]]:
    """The hints and the other texts, each with its position."""
    hints, texts = [], []
    for file in sorted(CODE.rglob("*.py")):
        source = file.read_text(encoding="utf-8")
        if not any(piece in source for piece in ("hint=", '"migrate ', "'migrate ")):
            continue
        nodes, name = list(ast.walk(ast.parse(source))), file.relative_to(REPOSITORY)
        hints += [(f"{name}:{line}", text) for line, text in _hints(nodes)]
        texts += [(f"{name}:{line}", text) for line, text in _texts_with_a_command(nodes)]
    return hints, texts


def _commands_in_docs() -> Iterator[tuple[str, str]]:
    """Commands in code spans and in code blocks, with or without a prompt."""
    pages = [
        *sorted(page for page in (REPOSITORY / "docs").rglob("*.md") if page.parent.name not in ("decisions", "facts")),
        *[page for page in (REPOSITORY / "README.md", REPOSITORY / "CONTRIBUTING.md") if page.exists()],
    ]
    for page in pages:
        for number, line in enumerate(page.read_text(encoding="utf-8").split("\n"), 1):
            spans = re.findall(r"`(migrate [^`]*)`", line)
            block = re.match(r"\s*(?:\$ )?(migrate .*)$", line)
            for text in spans or ([block[1]] if block and (line.startswith(("    ", "$", "migrate"))) else []):
                yield f"{page.relative_to(REPOSITORY)}:{number}", text


def _commands(text: str) -> list[str]:
    """Commands are separated by line breaks or ` | `. Notes in brackets, comments, ellipses and redirections are removed."""
    lines = [part.strip() for line in text.split("\n") for part in line.split(" | ")]
    return [re.split(r"\s+\(|\s+#|\s{3,}| …| > ", line)[0].strip() for line in lines if line]


#: Placeholders in the docs, and values for them.
PLACEHOLDERS = {
    "NAME": "speedtest",
    "KIND": "app",
    "STATE": "prepared",
    "ROW": "7.4",
    "X": "speedtest",
    "DIR": ".",
    "N": "7",
    "VERB": "advance",
    "SUBJECT": "app/speedtest",
    "POINT": "12",
    "FAULT": "pause-reverted",
}


def parse(command: str) -> None:
    """Parse a command without running it. An invalid one raises the error of the grammar."""
    words = [PLACEHOLDERS.get(word, re.sub(r"\b(NAME|X|STATE)$", "speedtest", word)) for word in shlex.split(command, comments=True)[1:]]
    if words in (["--help"], ["--version"]):
        return
    context: click.Context = root.make_context("migrate", words, resilient_parsing=False)
    group: click.Command = root
    while isinstance(group, click.Group):
        rest = [*context._protected_args, *context.args]
        if not rest:
            return
        name, found, rest = group.resolve_command(context, rest)
        assert name is not None
        assert found is not None
        if {"--help", "-h"} & set(rest):
            return
        context, group = found.make_context(name, rest, parent=context), found
    if "subject" in context.params:
        subjects.parse(context.params["subject"], everything=context.info_name in ("rollback", "rehearse"), kind_alone=context.info_name == "graph")


HINTS, TEXTS = _commands_in_code()
SUGGESTED = sorted({*HINTS, *TEXTS, *_commands_in_docs()})


def test_hints_are_found() -> None:
    """Otherwise the next test would check nothing."""
    assert len(HINTS) > 20


@pytest.mark.parametrize(("position", "text"), SUGGESTED, ids=[position for position, _ in SUGGESTED])
def test_suggested_command_is_valid(position: str, text: str) -> None:
    for command in _commands(text):
        if command.startswith("migrate"):
            parse(command)
        else:
            assert command.startswith(OTHER_PROGRAMS)


def test_commands_spell_a_subject_without_a_slash() -> None:
    """An id has the slash, so it gets into a command through `hints.arguments`."""
    with_slash = re.compile(r"\bmigrate \{?\w+\}? (?:(?:app|node|task|phase)/|\{[\w.\[\]]*(?:subject|\bid_?|\bapp|\btask)\})")
    assert with_slash.search('f"migrate advance {subject.id}"')
    texts = [*((str(file), file.read_text(encoding="utf-8")) for file in CODE.rglob("*.py")), *_commands_in_docs()]
    assert [(place, found[0]) for place, text in texts if (found := with_slash.search(text))] == []
