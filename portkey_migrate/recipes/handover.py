"""Method `handover`: K3s and Talos use the same volume, one after the other. No data is copied."""

from __future__ import annotations

from portkey_migrate.recipes import APP_NEXT, Guarantee, Method
from portkey_migrate.recipes.stop_and_start import OUTAGE_STATES, SOURCE_HAS_ENDED, back, forward

METHOD = Method(
    name="handover",
    forward=forward,
    back=back,
    rollback_seconds=60.0,
    outage_states=OUTAGE_STATES,
    guarantee=Guarantee(data="same-volume", writes="kept"),
    next=APP_NEXT,
    words={
        "moves": "K3s and Talos use the same volume, one after the other. No data is copied.",
        "back": "keeps all writes (same volume), about 1 minute of downtime",
    },
    rollback_checks=SOURCE_HAS_ENDED,
)
