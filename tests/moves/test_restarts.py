"""A container on Talos that `kubectl exec` could not read during an outage."""

from types import SimpleNamespace

import pytest

from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.model.results import block, warn
from portkey_migrate.moves.checks import restarts


def look(monkeypatch, require_answer):
    results = iter([warn("not measured"), block("this data would be lost")])
    monkeypatch.setattr(restarts, "look_into_pods", lambda *_: next(results))
    return restarts.look_into_pods_on_talos(SimpleNamespace(system=lambda _: SimpleNamespace(require_answer=require_answer)))


def test_container_is_read_again_when_talos_answers(monkeypatch):
    assert look(monkeypatch, lambda: None).verdict == "block"


def test_outage_that_lasts_stops_the_command(monkeypatch):
    def has_an_outage():
        raise Unreachable("the target cluster does not answer", is_outage=True)

    with pytest.raises(Unreachable):
        look(monkeypatch, has_an_outage)
