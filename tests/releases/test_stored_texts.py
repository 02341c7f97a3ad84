"""The sentences that releases have stored in place of values keep their meaning."""

import pytest

from portkey_migrate.core.hints import FileEdit, Fix
from portkey_migrate.journal.stored_texts import PURPOSES, is_inferred, read_fixes


def test_reasons_of_rollbacks_are_not_reworded():
    assert {text: purpose.name for text, purpose in PURPOSES.items()} == {
        "requested by the operator, who has stated that Talos is off": "WITHOUT_TALOS",
        "requested by the operator, who has declined the copy back": "WITHOUT_COPY",
        "requested by the operator, who has given up the files that the copy back replaces": "OVERWRITES",
        "requested by the operator, who lets the app see the files that the copy back replaces": "KEEPS_IN_VOLUME",
        "completes the rollback that was made while Talos was off": "COMPLETES",
        "restores K3s from the snapshots of its VMs": "RESTORES",
        "K3s was restored from snapshots": "REWINDS",
        "requested by the operator, after the restore of K3s from snapshots": "FOLLOWS_RESTORE",
    }
    assert is_inferred("done on the lost computer")


@pytest.mark.parametrize(
    "fix",
    [
        Fix("repair the app: it has no Pod", "kubectl get pods"),
        Fix("set `externalTrafficPolicy: - Local` and wait"),
        Fix(to_copy="  - name: a"),
        FileEdit("commit to its values", "retain: {daily: 7}"),
    ],
)
def test_recorded_advice_is_read_with_its_parts(fix):
    assert read_fixes(f"{fix}\n{fix}") == (fix, fix)
