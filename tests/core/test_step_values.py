"""A step is a value, although its class has no methods of its own to compare, hash or print it."""

from dataclasses import FrozenInstanceError

import pytest

from portkey_migrate.core.steps import Step


class Scale(Step):
    member: str
    replicas: int = 0


class ScaleAgain(Scale):
    pass


def test_steps_are_equal_if_their_class_and_their_fields_are():
    assert {Scale("web")} == {Scale("web", 0)}
    assert Scale("web") not in (Scale("web", 1), Scale("db"), ScaleAgain("web"), None)


def test_step_is_printed_with_its_fields():
    assert repr(ScaleAgain("web")) == "ScaleAgain(member='web', replicas=0)"


def test_step_cannot_be_changed():
    with pytest.raises(FrozenInstanceError):
        Scale("web").replicas = 1
