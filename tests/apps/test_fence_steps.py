"""The steps of a fence when somebody else has changed the namespace, and the names that a move derives from its app."""

import re

import pytest

from portkey_migrate.apps.fence import LabelFence
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import of_app, own_name
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import Change, Ref
from tests.support.fake_cluster import FakeCluster
from tests.support.journals import EMPTY_PLAN

NAMESPACE = Ref("source", "Namespace", "", "media")
LABEL = r"metadata.labels.portkey-migrate\.io/fence-films"
CLOSE = LabelFence("source", "media", on=True, own_name="films")


def context(**changes):
    return Context("app/films", "pm-0000-1", None, {"source": FakeCluster()}, None, None, plan=EMPTY_PLAN, migration=NothingBegun(), **changes)


def test_label_never_creates_its_namespace():
    with pytest.raises(Blocked, match="namespace media is not on K3s"):
        CLOSE.observe(NAMESPACE, context(), attempted=False)


def test_rollback_opens_a_fence_whose_label_was_removed_before_the_downtime():
    """Without the label, the app could not start on K3s again."""
    prepared = context(changes={"fence-off:source/media": Change(NAMESPACE, {LABEL: None}, {LABEL: "open"})})
    (undo,) = CLOSE.rollback(Change(NAMESPACE, {LABEL: None}, {LABEL: "closed"}), prepared)
    assert undo.after == {LABEL: "open"}


def test_every_app_gets_a_name_of_its_own_that_a_service_can_have():
    apps = ["films", "films.v2", "films-v2", "films--v2", "Films", "x" * 70, "x" * 71, "_"]
    names = [of_app("pm-closed", own_name(app)) for app in apps]
    assert names[0] == "pm-closed-films"
    assert len(set(names)) == len(apps)
    assert [name for name in names if len(name) > 63 or not re.fullmatch(r"[a-z]+(-[a-z0-9]+)+", name)] == []
