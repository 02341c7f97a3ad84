"""Inventories, steps and items are decoded from the journal's JSON by their annotations alone."""

import json
from dataclasses import asdict, dataclass, replace
from typing import Literal

import pytest

from portkey_migrate.apps.platform.installation import RunCommands
from portkey_migrate.core import items
from portkey_migrate.core.errors import UnknownName
from portkey_migrate.core.model import NodeInventory
from portkey_migrate.core.model.hardware import Disk, Hardware, Link, Route
from portkey_migrate.core.model.stored_values import OtherFieldsError, decode, decoder
from portkey_migrate.journal.rows import text
from portkey_migrate.moves import kinds, registry
from portkey_migrate.moves.recorded import stored_items


@dataclass(frozen=True)
class Part:
    names: tuple[str, ...]
    way: Literal["copy", "rebind"] = "copy"


@dataclass(frozen=True)
class Whole:
    size: float
    parts: tuple[Part, ...] = ()


def stored(value):
    return json.loads(text(asdict(value)))


def test_new_field_needs_only_a_default():
    assert decode(Whole, {"size": 1.5}) == Whole(1.5)
    assert decode(Whole, {"size": 1.5, "parts": [{"names": ["a"]}]}) == Whole(1.5, (Part(("a",)),))


@pytest.mark.parametrize("size", [600, 600.0, "600", True, None])
def test_texts_and_numbers_are_stored_again_with_the_same_bytes(size):
    assert text(asdict(decode(Whole, {"size": size}))) == text({"size": size, "parts": []})


@pytest.mark.parametrize(
    ("data", "message"),
    [
        ({}, "size: field required"),
        ({"size": 1, "parts": [{"names": [], "colour": "hunter2"}]}, "parts.0.colour: unexpected keyword argument"),
        ({"size": 1, "parts": [{"names": [], "way": "hunter2"}]}, "parts.0.way: input should be 'copy' or 'rebind'"),
    ],
)
def test_error_names_the_field_and_not_its_value(data, message):
    with pytest.raises(OtherFieldsError) as error:
        decode(Whole, data)
    assert str(error.value) == message


def test_inventories_are_read_back_unchanged():
    app = kinds.by_name("app").typical("notes", "copied")
    app = replace(app, hosts=(replace(app.hosts[0], port="http"),))
    hardware = Hardware((Disk("/dev/sda", 1, links=("a",)),), (Link("eth0", routes=(Route("default", "192.0.2.254"),)),))
    node = NodeInventory("metal0", "192.0.2.1", taints=({"key": "a"},), hardware=hardware)
    assert kinds.by_name("app").restore(stored(app)) == app
    assert kinds.by_name("node").restore(stored(node)) == node


@pytest.mark.parametrize("done", ["a-check", ("test", "-e", "a")])
def test_commands_are_read_back_unchanged(done):
    step = RunCommands("a", run=(("touch", "a"),), undo=(("rm", "a"),), done=done)
    assert stored_items.step_from_data(json.loads(text(step.data()))) == step


def test_annotations_of_all_steps_can_be_resolved():
    """A name that is imported only under TYPE_CHECKING would fail when a move reads the step."""
    assert [kind for kind, step in registry.STEPS.items() if decoder(step).title != step.__name__] == []


def test_item_with_other_fields_is_an_error_of_the_journal():
    with pytest.raises(UnknownName, match="an item 'confirm' with other fields"):
        stored_items.from_data({**stored_items.to_data(items.Confirm("Go on?")), "of_another_version": 1})
