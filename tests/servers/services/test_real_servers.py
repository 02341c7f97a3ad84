"""Messages and silences, with the servers that people use."""

import json
import time
import urllib.request
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Any, cast

import pytest

from portkey_migrate.commands.session.notifications import Notifications
from portkey_migrate.commands.session.session import load_plan
from portkey_migrate.systems.message_sender import ALERTMANAGER
from portkey_migrate.systems.messenger import Messenger
from portkey_migrate.systems.settings import Settings
from tests.servers.services.conftest import get, messages

if TYPE_CHECKING:
    from portkey_migrate.moves.subjects.subjects import Subjects

pytestmark = pytest.mark.world("subprocess", "sleep")


def test_people_get_each_message_once_and_in_order(ntfy: str, repo: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A move that is rolled back, as the engine reports it."""
    monkeypatch.setenv("FAMILY", f"ntfy://{ntfy}/family")
    plan = replace(load_plan(repo), notify={"family": ("downtime", "rollback")})
    notifications = Notifications(plan, Settings("settings.yaml", {"notify": {"family": "env:FAMILY"}}), "real", lambda _: None)
    since, unused = datetime(2026, 1, 10, 10, 2, tzinfo=UTC), cast("Subjects", None)
    for event in (
        {"event": "down", "since": since, "budget": 180.0},
        {"event": "up", "for": 100.0},
        {"event": "state", "direction": "back", "state": "prepared"},
    ):
        notifications.on_event({"subject": "app/vaultwarden", **event}, unused)
    assert (notifications.close(), notifications.problems) == ([], [])
    assert [(one["title"], one["message"].partition(". ")[0]) for one in messages(ntfy, "family")] == [
        ("vaultwarden is not available", "The downtime began at 14:02"),
        ("vaultwarden is available again", "The downtime took up to 2 minutes"),
        ("The move of vaultwarden was undone", "The app runs where it ran before"),
    ]


def test_silence_covers_one_app_and_expires(alertmanager: str) -> None:
    alerts = [{"labels": {"alertname": "Down", "namespace": namespace}} for namespace in ("vaultwarden", "grocy")]
    body = json.dumps(alerts).encode()
    request = urllib.request.Request(f"http://{alertmanager}/api/v2/alerts", body, {"Content-Type": "application/json"})
    urllib.request.urlopen(request, timeout=5).close()  # noqa: S310 - the address of a fixture
    messenger = Messenger({ALERTMANAGER: (f"http://{alertmanager}", "settings")})
    matchers = [{"name": "namespace", "value": "vaultwarden", "isRegex": False, "isEqual": True}]
    for seconds in (60, 2):  # the second one changes the first
        messenger.send(ALERTMANAGER, app="vaultwarden", matchers=matchers, seconds=seconds)
    assert messenger.close() == []
    assert states(alertmanager) == {"vaultwarden": "suppressed", "grocy": "active"}
    (silence,) = json.loads(get(f"http://{alertmanager}/api/v2/silences"))
    assert (silence["createdBy"], silence["status"]["state"]) == ("migrate", "active")
    for _ in range(100):
        if states(alertmanager)["vaultwarden"] == "active":
            break
        time.sleep(0.1)
    assert states(alertmanager) == {"vaultwarden": "active", "grocy": "active"}


def states(alertmanager: str) -> dict[str, Any]:
    return {alert["labels"]["namespace"]: alert["status"]["state"] for alert in json.loads(get(f"http://{alertmanager}/api/v2/alerts"))}
