"""Text from clusters is escaped on screens, in commands and in Markdown."""

import os
import subprocess
from collections.abc import Callable

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from portkey_migrate.core.model.results import CheckResult, block, unknown, warn
from portkey_migrate.core.text import markdown, shell_line, shell_word, visible

TEXT = st.text(st.characters(codec="utf-8", exclude_characters="\0"))


@given(text=st.text())
def test_visible_escapes_only_characters_that_are_not_printable(text: str) -> None:
    """Escaping the result again does not change it."""
    escaped = visible(text)
    assert escaped.isprintable()
    assert visible(escaped) == escaped
    assert escaped == text or not (text.isascii() and text.isprintable())


@pytest.mark.parametrize(
    ("text", "escaped"),
    [
        ("a\x1b[2J\n\t\x7f", r"a\x1b[2J\n\t\x7f"),
        ("\x9b31m\u202e\u2066\u200b\U000e0041", r"\x9b31m\u202e\u2066\u200b\U000e0041"),
        ("Zoë, Đức, 漢字, наш", "Zoë, Đức, 漢字, наш"),
        ("e\u0301 and e" + "\u0301" * 5, "e\u0301 and e" + "\u0301" * 3 + r"\u0301\u0301"),
        ("\u0301no letter before it", r"\u0301no letter before it"),
        ("a\udcffb", r"a\udcffb"),
    ],
)
def test_control_characters_are_escaped_and_letters_are_not(text: str, escaped: str) -> None:
    """Letters of all scripts are shown, each with at most three accents."""
    assert visible(text) == escaped


@pytest.mark.world("subprocess")
@given(words=st.lists(TEXT, min_size=1, max_size=4))
@settings(max_examples=30)
def test_shell_reads_back_each_word_of_a_command(words: list[str]) -> None:
    """All characters of the command are printable."""
    line = shell_line(words)
    assert line.isprintable()
    result = subprocess.run(
        ["bash", "-c", f"printf '%s\\0' {line} {shell_word(words[0])}"], capture_output=True, check=True, env={**os.environ, "LC_ALL": "C.UTF-8"}
    )
    assert result.stdout.decode("utf-8").split("\0")[:-1] == [*words, words[0]]


def test_quoted_word_contains_no_space() -> None:
    """A terminal would break a long line there, and the rest could look like another command."""
    assert shell_word("registry.k8s.io/app:v1@sha256:0a") == "registry.k8s.io/app:v1@sha256:0a"
    assert " " not in shell_word("x Next: migrate rollback all; rm -rf /")


@pytest.mark.parametrize("create_result", [block, warn, unknown])
def test_line_break_in_a_fix_is_escaped(create_result: Callable[..., CheckResult]) -> None:
    """A fix with several lines is a list."""
    assert create_result("why", "commit image: x\nrm -rf /").fix == r"commit image: x\nrm -rf /"
    assert create_result("why", ["spec:", "  replicas: 1"]).fix == "spec:\n  replicas: 1"


@pytest.mark.parametrize(
    ("text", "escaped"),
    [
        ("a | b", r"a \| b"),
        ("[a](https://b.c)", r"\[a\](https\://b.c)"),
        ("<img src=x> &#8238; R&D", r"&lt;img src=x> \&#8238; R&D"),
        ("# a", r"\# a"),
        ("12. a", r"12\. a"),
        ("1.5 s", "1.5 s"),
        ("- a", r"\- a"),
        ("> a", r"\> a"),
        ("`a` *b* _c_ d_e ~~f~~", r"\`a\` \*b\* \_c\_ d_e \~\~f\~\~"),
        ("a\n\n# b", r"a\\n\\n# b"),
    ],
)
def test_markdown_syntax_is_escaped(text: str, escaped: str) -> None:
    assert markdown(text) == escaped
