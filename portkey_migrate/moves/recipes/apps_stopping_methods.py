"""The methods that stop an app on K3s before it starts on Talos. They have one recipe, and differ in what they guarantee about the app's data."""

from __future__ import annotations

from portkey_migrate.core.recipes import APP_NEXT, Guarantee, Method
from portkey_migrate.moves.recipes.stop_and_start import OUTAGE_STATES, SOURCE_HAS_ENDED, back, forward


def _method(name: str, guarantee: Guarantee, seconds: float, *, moves: str, rollback: str) -> Method:
    words = {"moves": moves, "back": rollback}
    return Method(name, forward, back, seconds, OUTAGE_STATES, words, guarantee=guarantee, rollback_checks=SOURCE_HAS_ENDED, next=APP_NEXT)


STOPPING_METHODS = (
    _method(
        "copy",
        Guarantee(data="copied", writes="kept"),
        180.0,
        moves="The files are copied to new volumes on Talos: first while the app runs, then what has changed after it stopped. "
        "Shares are mounted again.",
        rollback="copies what was written on Talos back to K3s",
    ),
    _method(
        "database",
        Guarantee(data="same-volume", writes="kept"),
        90.0,
        moves="K3s and Talos use the same volumes, one after the other. The rows of the database are counted before and after. A dump is saved "
        "before, and restored once as a test.",
        rollback="keeps all writes (same volumes), about 1 minute 30 seconds of downtime",
    ),
    _method(
        "handover",
        Guarantee(data="same-volume", writes="kept"),
        60.0,
        moves="K3s and Talos use the same volume, one after the other. No data is copied.",
        rollback="keeps all writes (same volume), about 1 minute of downtime",
    ),
    _method(
        "shared",
        Guarantee(data="same-files", writes="kept"),
        60.0,
        moves="K3s and Talos mount the same NFS or SMB shares, one after the other. Others may write there only if the plan says so.",
        rollback="keeps all writes (same files), about 1 minute of downtime",
    ),
    _method(
        "singleton",
        Guarantee(data="none", writes="none"),
        30.0,
        moves="The app ends on K3s, and then starts on Talos. It never runs on both.",
        rollback="no data to keep, about 30 seconds of downtime",
    ),
)
