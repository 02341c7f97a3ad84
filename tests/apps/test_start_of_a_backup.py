"""The safety backup is told from an earlier sync by its start, which VolSync rounds twice."""

import pytest

from portkey_migrate.apps.volsync import backup_result
from portkey_migrate.core.model import Observation, Ref


@pytest.mark.parametrize(("duration", "verdict"), [("5.9s", "ok"), ("7.9s", "block")])
def test_only_a_sync_that_began_before_the_request_is_refused(duration, verdict):
    """The first sync ran from 12:00:00.95 to 12:00:05.9, and the second one began two seconds earlier."""
    status = {"lastManualSync": "pm-backup", "lastSyncTime": "2026-01-01T12:00:05Z", "lastSyncDuration": duration}
    result = backup_result(Observation({"status": status}), "pm-backup", "2026-01-01T12:00:00.9+00:00", Ref("source", "ReplicationSource", "app", ""))
    assert result.verdict == verdict
