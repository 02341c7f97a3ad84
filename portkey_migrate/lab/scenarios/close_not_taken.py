"""During a rollback the app's `pm-to` on the target stays open, so users write until the app has stopped. None of these writes may be lost."""

from portkey_migrate.lab.scenarios import Scenario
from portkey_migrate.lab.scenarios.route_not_taken import apply

SCENARIO = Scenario(
    "close-not-taken",
    "The target does not close the way from its entrance to the app.",
    apply,
    after="protected",
    then="rollback",
    needs=("host",),
    passes=True,
)
