"""A plan that was copied from a page or a chat means the same as its original, or is refused with the line."""

import re
from dataclasses import replace

import pytest

from portkey_migrate.core.errors import PlanInvalid
from portkey_migrate.core.plan import document
from portkey_migrate.core.plan.loader import load
from tests.core.plan.conftest import FILES, NAMES

TEXT = "apps:\n  alpha: {method: copy, members: [a, b]} # why\n  beta:\n    tell: |\n      one\n      two\n    members:\n      - c \n"


def read(text):
    return document.read("apps.yaml", text.encode())


def test_file_of_windows_has_the_same_values():
    saved = read("\N{BOM}" + TEXT.replace("\n", "\r\n"))
    assert (saved.faults, saved.value) == ([], read(TEXT).value)


def test_fence_is_refused_with_its_line():
    assert [*map(str, read(f"```yaml\n{TEXT}```").faults)] == ["apps.yaml:1:1: invalid YAML: the line is a Markdown code fence; remove it"]


@pytest.mark.parametrize("spaces", ["  ", ": ", "- "])
def test_plan_with_no_break_spaces_is_refused(write, spaces):
    files = {name: text.replace(spaces, spaces.replace(" ", "\u00a0")) for name, text in FILES.items()}
    with pytest.raises(PlanInvalid):
        load(write(files), NAMES)


@pytest.mark.parametrize("value", ["/media/My\u00a0Films", "Attention\u00a0:\u00a0pause", "Room\u00a0#3"])
def test_space_inside_a_value_stays(value):
    assert read(f"tell: {value}\n").value == {"tell": value}


def test_fence_inside_a_text_stays():
    assert read("ask: |\n  ```\n  ls\n  ```\n").value == {"ask": "```\nls\n```\n"}


def test_indented_fence_is_named():
    assert str(read("apps:\n  ```yaml\n  a: b\n").faults[0]) == "apps.yaml:2:3: invalid YAML: the line is a Markdown code fence; remove it"


def test_choices_are_read_in_any_case(write):
    files = dict(FILES)
    files["migration.yaml"] += "components: {tea: leave}\nnotify: {family: [downtime]}\n"
    files["apps.yaml"] += "    trial: skip\n    volumes: {beta/data: copy}\n    while-stopped: {talos: Plugged in}\n"
    files["1-first.yaml"] += "    to: committed\n  - {task: install-tea, component: tea}\n"
    expected = load(write(files), NAMES)
    choices = re.compile("stateless|committed|k3s|talos|worker|leave|downtime|skip|copy")
    plan = load(write({name: choices.sub(lambda match: match[0].upper(), text) for name, text in files.items()}), NAMES)
    assert replace(plan, hash=expected.hash) == expected
