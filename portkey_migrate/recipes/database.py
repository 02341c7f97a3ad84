"""Method `database`: like `handover`, for an app whose volumes contain a database. A dump is saved, and the rows are counted before and after."""

from __future__ import annotations

from portkey_migrate.recipes import APP_NEXT, Guarantee, Method
from portkey_migrate.recipes.stop_and_start import OUTAGE_STATES, SOURCE_HAS_ENDED, back, forward

METHOD = Method(
    name="database",
    forward=forward,
    back=back,
    rollback_seconds=90.0,
    outage_states=OUTAGE_STATES,
    guarantee=Guarantee(data="same-volume", writes="kept"),
    next=APP_NEXT,
    words={
        "moves": "K3s and Talos use the same volumes, one after the other. The rows of the database are counted before and after. A dump is saved "
        "before; `migrate` checks that it is not cut off, but does not restore it.",
        "back": "keeps all writes (same volumes), about 1 minute 30 seconds of downtime",
    },
    rollback_checks=SOURCE_HAS_ENDED,
)
