"""A rehearsal lists what `migrate` waited for during an outage."""

import json
from types import SimpleNamespace
from typing import Any

from portkey_migrate.commands.rehearsal import run


def _command_result(*events: dict[str, Any]) -> Any:
    lines = [json.dumps({"subject": "app/vaultwarden", **event}) for event in events]
    return SimpleNamespace(err="\n".join(["This is the lab.", *lines, "✖ PKM-0611 app/vaultwarden is on K3s", '{"event": "wa']))


def test_wait_during_an_outage_is_listed_with_its_reason_and_duration() -> None:
    """Once for each step. The duration is that of the step."""
    wait = {"event": "wait", "name": "node-is-responsive", "waits_for": "the node's next Lease", "down": 9.0}
    result = _command_result(wait, {**wait, "for": 2.0}, {"event": "check", "name": "node-is-responsive", "took": 4.8721, "down": 13.0})
    assert run.waits_during_outages([result], "app/vaultwarden") == [{"what": "the node's next Lease", "at": "node-is-responsive", "seconds": 4.872}]


def test_wait_outside_an_outage_is_not_listed() -> None:
    """For example, the backup before the outage takes minutes."""
    result = _command_result(
        {"event": "wait", "name": "safety-backup", "waits_for": "the safety backup"},
        {"event": "step", "name": "safety-backup", "took": 156.0},
        {"event": "wait", "name": "scale-up", "waits_for": "", "down": 3.0},
        {"event": "step", "name": "scale-up", "took": 8.0, "down": 11.0},
    )
    assert run.waits_during_outages([result], "app/vaultwarden") == []


def test_events_are_requested_only_from_verbs_that_support_them() -> None:
    assert (run.event_options(("advance", "app", "x")), run.event_options(("resolve", "7.4"))) == (
        ("--events", "jsonl"),
        (),
    )
