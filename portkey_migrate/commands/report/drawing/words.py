"""Times and short texts for screens: `2m 14s (limit 3m)`, `14:02:07`, `Sat 28 Nov 14:06`."""

from collections.abc import Iterable
from datetime import UTC, datetime, tzinfo
from typing import Any

from portkey_migrate.core.hints import arguments
from portkey_migrate.core.text import duration


def outage(seconds: float, limit: float) -> str:
    """`2m 14s (limit 3m)`."""
    return f"{duration(seconds)} (limit {duration(limit)})" if limit else duration(seconds)


def transition(recorded: Any) -> str:
    """`protected -> prepared (rollback)`."""
    return f"{recorded.leaves} -> {recorded.reaches}{' (rollback)' if recorded.direction == 'back' else ''}"


def over_the_wait(seconds: float, limit: float) -> list[str]:
    """A sentence if a downtime has outlasted the limit for waiting connections. It is known before they are counted, and if they are not."""
    return [f"That is over connection-wait ({duration(limit)}): requests may have failed"] if 0 < limit < seconds else []


def down_since(since: datetime, now: datetime, tz: tzinfo | None, seconds: float, limit: float, verb: str = "has") -> str:
    """`has been down since 14:01:29 (38s, limit 3m)`."""
    within = f", limit {duration(limit)}" if limit else ""
    return f"{verb} been down since {clock(since, now, tz)} ({duration(seconds)}{within})"


def ago(at: datetime, now: datetime) -> str:
    return f"{duration(max((now - at).total_seconds(), 0))} ago"


def clock(at: datetime, now: datetime, tz: tzinfo | None) -> str:
    """The time, with the day if it is not today. Other lines of a screen can be in UTC, so it names any other zone."""
    local, local_now = at.astimezone(tz), now.astimezone(tz)
    zone = " %Z" if local.utcoffset() else ""
    if local.date() == local_now.date():
        return local.strftime(f"%H:%M:%S{zone}")
    pattern = "%a %-d %b %H:%M" if local.year == local_now.year else "%a %-d %b %Y %H:%M"
    return local.strftime(pattern + zone)


def moment(at: datetime, tz: tzinfo | None) -> str:
    """Day and time, for pages that are read on another day. It names the zone as `clock` does."""
    local = at.astimezone(tz)
    return local.strftime("%a %-d %b %Y %H:%M:%S" + (" %Z" if local.utcoffset() else ""))


def utc(at: datetime | None) -> str | None:
    """The time as text for a document, in UTC."""
    if at is None:
        return None
    return at.astimezone(UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")


def world(name: str) -> str:
    """The first sentence of every screen of the lab; "" for real clusters."""
    if name in ("", "real"):
        return ""
    if name.split(":", maxsplit=1)[0] == "lab":
        seed = f", seed {name[4:]}" if name[4:] else ""
        return f"This is the lab{seed}. No real cluster is used."
    return f"This is {name}: test servers. No real cluster is used."


def unverified(pins: Iterable[Any]) -> list[str]:
    """A warning for each cluster whose certificate is not verified. The operator who accepted it may not be the one who reads the screen."""
    return [
        f"TLS of the {pin.role} cluster is not verified ({pin.server}). Another server in its place could receive your credentials."
        for pin in pins
        if not pin.verified
    ]


def changed_method(subject: str, planned: str, recorded: str) -> str:
    """For a subject whose method changed in the plan after its first move."""
    return f"The plan says {planned} for {subject}, which keeps {recorded} until it is completely rolled back."


def not_planned(subject: str) -> str:
    """For a subject that was removed from the plan after its first move."""
    return f"{subject} is no longer in the plan. `migrate rollback {arguments(subject)}` still works, and an unfinished move can be completed."


def untrusted(why: str) -> str:
    """The first sentence about a journal that no command acts on; "" for one that is trusted."""
    return f"Do not rely on this journal: {why}. No command acts on it." if why else ""
