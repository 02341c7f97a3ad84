"""Method `copy`: copies the files of an app, whose volumes only their own cluster can use."""

from __future__ import annotations

from portkey_migrate.recipes import APP_NEXT, Guarantee, Method
from portkey_migrate.recipes.stop_and_start import OUTAGE_STATES, SOURCE_HAS_ENDED, back, forward

METHOD = Method(
    name="copy",
    forward=forward,
    back=back,
    rollback_seconds=180.0,
    outage_states=OUTAGE_STATES,
    guarantee=Guarantee(data="copied", writes="kept"),
    next=APP_NEXT,
    words={
        "moves": "The files are copied to new volumes on Talos: first while the app runs, then what has changed after it stopped.",
        "back": "copies what was written on Talos back to K3s",
    },
    rollback_checks=SOURCE_HAS_ENDED,
)
