"""The commands of the start guides work in the lab, and the manual shows what they print today."""

import difflib
import re

import pytest

from docs.generators import screens
from docs.generators.screens_shell import ScreenError, Shell, new_shell
from portkey_migrate.core.text import markdown

pytestmark = [pytest.mark.world("subprocess", "fork"), pytest.mark.timeout(3600)]  # a whole migration on a busy computer
OWN_PATH = re.compile(rf"(?<!\w)(/tmp|{re.escape(str(screens.REPOSITORY))})/")


def commands_of(page):
    """Each line of a block for the shell, and each line of a screen that has a prompt. test_first_guide.py tests the installation."""
    for language, block in re.findall(r"```(sh|console)\n(.*?)```", page.read_text(encoding="utf-8"), re.DOTALL):
        lines = block.strip().splitlines() if language == "sh" else re.findall(r"^ *\$ (.*)", block, re.MULTILINE)
        yield from (line.partition(" #")[0].strip() for line in lines if not line.startswith("pipx install"))


def differences(page, recording):
    old, new = page.read_text(encoding="utf-8"), screens.filled(page, recording.screens)
    return "".join(difflib.unified_diff(old.splitlines(keepends=True), new.splitlines(keepends=True), str(page), "the run"))


def test_guides_work_in_their_order_and_each_screen_is_current():
    recording = screens.record()
    outdated = "".join(differences(page, recording) for page in screens.pages())
    assert not outdated, f"Run: make screens\n{outdated}"
    for page, typed in recording.commands.items():
        commands, remaining = list(commands_of(page)), iter(typed)
        assert commands
        assert [command for command in commands if command not in remaining] == [], f"screens_guides.py does not follow {page.name}"
    assert [line for lines in recording.screens.values() for line in lines if OWN_PATH.search(line)] == []
    assert "the rollback of" not in " ".join(recording.screens["finish"]), "each K3s disk of that home was erased before"
    assert_right_advice({name: " ".join(" ".join(lines).split()) for name, lines in recording.screens.items()})
    assert len(recording.screens["try-history"]) < 30


def assert_right_advice(screen):
    """After each mistake in the guides."""
    assert "There is nothing to roll back." in screen["try-early-rollback"]
    assert "scale-up:target/photos" in screen["try-history"]
    assert "export PORTKEY_MIGRATE_LAB=" in screen["try-other-terminal"]
    assert "node pc1" not in screen["status-after-early-command"]
    assert "✖" not in screen["status-after-early-command"] + screen["report"]
    assert "can no longer be rolled back" in screen["impossible-rollback"]
    assert "task" not in screen["impossible-rollback"]
    assert "Next: migrate advance " in screen["status-after-task-rollback"]
    assert "The task notes-back-to-pc2 is done." in screen["task-again"]
    assert "Manual: …/docs/reference/volumes.md" in screen["finish"]
    assert "as of Mon 12 Jan" in screen["status"]
    reported = re.search(r"\| notes \|.*?(\d+)s \|", screen["closing-report"])
    measured = re.search(r"notes reclaimed .*? total downtime: (\d+)s", screen["verdict"])
    assert abs(int(reported[1]) - int(measured[1])) <= 6, "the closing report counts the changes of node too"


def test_failed_command_ends_the_run_with_its_output():
    with new_shell() as shell, pytest.raises(ScreenError, match=r"(?s)ended with 2 instead of 0.*no plan was found"):
        shell.type("migrate lint")


@pytest.mark.parametrize("random_part", ["_0tondib", "0tondib_", "0to__dib", "0to_ndib"])
def test_random_directories_are_hidden_also_in_a_report(tmp_path, random_part):
    home = tmp_path / f"pm-{random_part}"
    home.mkdir()
    paths = f"{home}/plan /tmp/pm-lab-{random_part}/operator/snapshots"
    (home / "report.md").write_text(f"{paths}\n{markdown(paths)}\n")

    assert Shell(home).type("cat report.md")[1:] == ["~/plan …/snapshots"] * 2


def test_screen_in_a_list_item_keeps_its_indentation(tmp_path):
    page = tmp_path / "page.md"
    page.write_text("1. Look:\n\n    <!-- screen: status -->\n    ```console\n    old\n    ```\n")
    assert screens.filled(page, {"status": ["first", "", "last"]}) == page.read_text().replace("old", "first\n\n    last")


@pytest.mark.parametrize(("block", "message"), [("```console\n```\n", "there is no screen status"), ("```\n```\n", "no block of the language")])
def test_marker_that_cannot_be_filled_is_an_error(tmp_path, block, message):
    page = tmp_path / "page.md"
    page.write_text(f"<!-- screen: status -->\n{block}")
    with pytest.raises(ScreenError, match=message):
        screens.filled(page, {})


def test_file_of_the_plan_fills_a_block_of_yaml(tmp_path):
    page = tmp_path / "page.md"
    page.write_text("<!-- screen: migration.yaml -->\n```yaml\nname: old\n```\n")
    assert screens.filled(page, {"migration.yaml": ["name: home"]}) == page.read_text().replace("old", "home")


def test_cut_is_marked_and_splits_no_folded_line():
    assert screens.shortened(["a", "  a", "b", "  b", "c", "  c"], 1, 1) == ["a", "  a", "…", "c", "  c"]
