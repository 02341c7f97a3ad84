"""The screen of `migrate finish` begins with what the owner loses."""

import pytest

from portkey_migrate.commands.report.drawing import formats
from portkey_migrate.commands.report.drawing.terminal import Terminal
from portkey_migrate.commands.report.finish import AppAtTheEnd, Ending, Listed
from portkey_migrate.core.model import Ref
from portkey_migrate.data.volumes.retention import RestorePolicy
from portkey_migrate.moves.finish.losses import losses_of
from portkey_migrate.moves.recipes.finish import DISKS

REMOVED = (
    Ref("target", "Service", "notes", "pm-to-notes"),
    Ref("target", RestorePolicy.kind, "", "pvc-1"),
    Ref("proxmox", "Snapshot", "106", "pm-1"),
    *(Ref("proxmox", kind, "attic", "disk-0") for kind in DISKS),
)
ENDING = Ending(
    plan="home",
    apps=[AppAtTheEnd("notes", "committed", "copy", 9.0)],
    machines=["attic"],
    rollbacks=["notes", "attic"],
    removed=[Listed("Talos", ref.kind, ref.name) for ref in REMOVED],
    stays=[Listed("K3s", "old volume", "pvc-0")],
    address="",
    warnings=["No backup was found"],
    losses=[*losses_of(REMOVED)],
)


def test_screen_has_the_losses_and_the_warnings():
    assert formats.render(ENDING, "table", Terminal()).splitlines() == [
        "With `migrate finish` you give up:",
        "- the rollback of notes, attic",
        "- the K3s disk of attic, with everything on it",
        "- 1 snapshot that `migrate` took of VMs in Proxmox",
        "- the Retain policy of 1 PV: without it, deleting a PVC deletes its data",
        "",
        "It removes the helpers of `migrate`. Your apps keep their data on Talos.",
        "To list what is removed and what stays: migrate finish --dry-run -o wide",
        "Warning: No backup was found.",
    ]


@pytest.mark.parametrize("output", ["wide", "markdown", "json"])
def test_other_outputs_also_have_each_object(output):
    text = formats.render(ENDING, output, Terminal())
    assert all(part in text for part in ("the K3s disk of attic", "pm-to-notes", "pvc-0"))
