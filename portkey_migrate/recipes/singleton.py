"""Method `singleton`: an app without data that may run in one cluster only. It ends on K3s before it starts on Talos."""

from __future__ import annotations

from portkey_migrate.recipes import APP_NEXT, Guarantee, Method
from portkey_migrate.recipes.stop_and_start import OUTAGE_STATES, SOURCE_HAS_ENDED, back, forward

METHOD = Method(
    name="singleton",
    forward=forward,
    back=back,
    rollback_seconds=30.0,
    outage_states=OUTAGE_STATES,
    guarantee=Guarantee(data="none", writes="none"),
    next=APP_NEXT,
    words={
        "moves": "The app ends on K3s, and then starts on Talos. It never runs on both.",
        "back": "no data to keep, about 30 seconds of downtime",
    },
    rollback_checks=SOURCE_HAS_ENDED,
)
