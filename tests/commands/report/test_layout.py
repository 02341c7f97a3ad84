"""rich draws the screens, but interprets no text and cuts no name or command."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from rich.cells import cell_len

from portkey_migrate.commands.report.drawing import fixes, layout
from portkey_migrate.commands.report.drawing.layout import fold
from portkey_migrate.commands.report.drawing.pages import Column, Command, Line, Rule, Table
from portkey_migrate.commands.report.drawing.terminal import Terminal
from portkey_migrate.journal.stored_texts import read_fixes

COLUMNS = (Column("NAME"), Column("WHY", folds=True), Column("NOTE", folds=True, below=True))


@pytest.mark.parametrize("terminal", [Terminal(), Terminal(30), Terminal(80, colour=True)])
@pytest.mark.parametrize("text", ["[red]x[/]", "[/nothing]", "[link=http://a.b]x[/link]", ":smile:", r"\[x]", "http://a.b/1", "'10.0.0.1'"])
def test_markup_and_emoji_codes_are_shown_as_they_are(text, terminal):
    blocks = [Line(f"{'word ' * 20}{text}"), Command(text), Table(COLUMNS, ((text, text, text), Rule(text)))]
    screen = layout.text(blocks, terminal)
    assert (screen.count(text), "\x1b" in screen) == (6, False)


@pytest.mark.parametrize("width", [0, 40])
def test_columns_after_wide_characters_and_accents_are_aligned(width):
    rows = tuple((name, "here", "") for name in ("漢字漢字", "Zoe\u0308", "🙂", "abc"))
    assert {cell_len(line.partition("here")[0]) for line in layout.table(Table(COLUMNS, rows), width)[1:]} == {11}


@pytest.mark.parametrize("width", range(40, 90, 7))
@pytest.mark.parametrize(
    "sentence", ["From here new writes go to Talos. To roll back: {}", "It is no longer in the plan, but `{}` still works, and so does the rest."]
)
def test_command_in_a_sentence_stays_on_one_line(sentence, width):
    command = "migrate rollback app speedtest"
    lines = fold(sentence.format(command), width, 2)
    assert any(command in line for line in lines)
    assert max(map(len, lines)) <= width


def test_mark_stays_on_the_line_of_its_word():
    assert fold("waiting for Pods ▌ down", 20, 2) == ["waiting for Pods", "  ▌ down"]


WORDS = st.lists(st.text("ab-/漢", min_size=1, max_size=50), min_size=1, max_size=6).map(" ".join)


@settings(deadline=None, max_examples=50)
@given(st.tuples(WORDS, WORDS.map("  {}".format), WORDS), st.integers(1, 100))
def test_no_word_is_cut_or_broken_at_any_width(row, width):
    screen = layout.text([Table(COLUMNS, (row,)), Line(row[0])], Terminal(width))
    assert set(" ".join(row).split()) <= set(screen.replace(",", "").split())


def test_fix_that_quotes_yaml_in_a_sentence_is_folded():
    fix = f"name the Talos node, as `node-names: {{OLD: NEW}}`. {'More words. ' * 9}"
    assert max(map(len, layout.text(fixes.blocks(*read_fixes(fix), "fix "), Terminal(80)).splitlines())) <= 80


def test_one_long_word_moves_only_its_own_cell_below_its_row():
    snapshot = f"standard-rwo/csi-vol-{'0' * 36}@pm-before"
    rows = (("state", "prepared since 14:02"), ("VM snapshot", "none"), ("kept", f"RBD snapshots {snapshot}, and others"))
    lines = layout.text([Table((Column("VAULTWARDEN"), Column("DETAILS", folds=True)), rows)], Terminal(80)).splitlines()
    assert lines[1].split() == ["state", "prepared", "since", "14:02"]
    assert any(f"{snapshot}," in line for line in lines)
    assert max(map(len, lines)) <= 80
