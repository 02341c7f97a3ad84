"""What the task `free-k3s-disks` removes from Talos, because only a rollback needs it."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from portkey_migrate.cluster.context import Context
from portkey_migrate.kinds.task import KIND
from portkey_migrate.model import Task
from tests.inventories import make_inventory

TASK = Task("free-k3s-disks", "free-k3s-disks", apps=("notes", "not-moved"))


@pytest.mark.parametrize(("ingress", "more"), [("ingress-nginx", []), ("traefik", ["Middleware/notes/pm-probe"])])
def test_objects_of_a_move_are_found(ingress: str, more: list[str]) -> None:
    inventory = replace(make_inventory("notes"), platforms={"target": {"ingress": ingress}})
    unused: Any = None
    context = Context("task/free-k3s-disks", "", unused, {}, unused, unused, recorded={"app/notes": inventory}.get)
    found = KIND.discover(TASK, context, "")
    assert found is not None
    assert list(found.objects) == ["ResourceQuota/notes/pm-fence", *more, "Ingress/notes/pm-probe"]


def test_policy_and_label_of_a_fence_are_removed_after_its_binding():
    inventory = replace(make_inventory("notes"), own_name="notes", fences={"target": "policy"})
    context = Context("task/free-k3s-disks", "", None, {}, None, None, recorded={"app/notes": inventory}.get)
    assert KIND.discover(TASK, context, "").objects == (
        "ValidatingAdmissionPolicyBinding//pm-fence-notes.notes",
        "ValidatingAdmissionPolicy//pm-fence-notes.notes",
        "label/notes/portkey-migrate.io/fence-notes",
        "Ingress/notes/pm-probe-notes",
    )
