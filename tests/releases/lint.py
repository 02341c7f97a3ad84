"""The part of `make lint` that keeps earlier releases out of today's code. `lint-imports` does that for imports."""

import re
import sys
from pathlib import Path

from portkey_migrate.moves import registry
from portkey_migrate.moves.state_machines import app, node, phase, task
from portkey_migrate.moves.state_machines.lifecycle import Lifecycle

PACKAGE = Path(__file__).parents[2] / "portkey_migrate"
REMARK = re.compile(r"\b(earlier|older) releases?\b|\breleases up to\b|\b(release|of) 0\.\d+\.0\b", re.IGNORECASE)
#: The lab answers the recorded requests of each release.
EXEMPT_FOLDERS = {"earlier_releases", "lab"}
#: Loading cannot give these files what they need. Each reason has the files with a branch for it.
BRANCHES = {
    "the release has not recorded the value, and no cluster tells it any more": (
        "apps/gitops/pins/restart.py",
        "core/model/kept_files.py",
        "data/backup_tools/on_talos.py",
        "inspection/assignment/reading.py",
        "machines/k3s/last_copies.py",
        "machines/k3s/virtual_address.py",
        "machines/talos/corrections.py",
        "machines/talos/discovery.py",
        "moves/finish/losses.py",
        "traffic/answers/record.py",
    ),
    "a cluster, a node or a volume has what the release has created, or lacks what it has not": (
        "apps/gitops/flux/checks.py",
        "apps/objects/ownership.py",
        "apps/pods/helper_pods.py",
        "apps/volsync.py",
        "data/copy/copies.py",
        "data/copy/volume_copy/tree.py",
        "moves/evening/dry_runs.py",
        "moves/rollback/runbook_script.py",
        "moves/subjects/shared_steps.py",
        "systems/k3s/hosts.py",
        "traffic/stand_ins/discovery.py",
        "traffic/stand_ins/steps.py",
    ),
    "a sealed row has the name of the step, or of its object": (
        "apps/fence.py",
        "core/cluster/names.py",
        "data/relocation/passes.py",
        "machines/proxmox/usb.py",
        "traffic/relays/beside_apps.py",
    ),
    "a dry run may not write the rollback recipe that an old journal lacks": ("moves/control/rollback_dry_run.py",),
}


def faults_of_files(package, allowed):
    files = (file for file in package.rglob("*.py") if EXEMPT_FOLDERS.isdisjoint(file.relative_to(package).with_suffix("").parts))
    found = {file.relative_to(package).as_posix() for file in files if REMARK.search(file.read_text())}
    yield from (f"{file} speaks of an earlier release. Convert the old form where it is loaded" for file in sorted(found - allowed))
    yield from (f"{file} has no branch for an earlier release. Remove it from BRANCHES" for file in sorted(allowed - found))


def faults_of_arrows(arrows):
    for id_ in sorted({*arrow.checks for arrow in arrows}):
        if "earlier_releases" in registry.check_by_id(id_).run.__module__:
            yield f"the check {id_} is in earlier_releases/, and stands on an arrow of today"


def main():
    values = [*vars(module).values() for module in (app, node, phase, task)]
    arrows = [*value.arrows for value in values if isinstance(value, Lifecycle)]
    allowed = {*files for files in BRANCHES.values()}
    if faults := [*faults_of_files(PACKAGE, allowed), *faults_of_arrows(arrows)]:
        sys.exit("\n".join((*faults, "See tests/releases/README.md.")))


if __name__ == "__main__":
    main()
