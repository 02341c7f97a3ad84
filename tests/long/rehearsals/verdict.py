"""What the rehearsal of an app has to show besides a clean verdict."""

from typing import Any

#: Seconds of an outage that `migrate` may wait by its own choice: the last interval of three polls, and of one that a fault repeats.
MAX_CHOSEN_WAIT = 0.125
MIN_REQUESTS = 100  # requests that each side must have answered: without users, a verdict would mean nothing


def errors_of(document: dict[str, Any]) -> list[str]:
    """What is wrong with a rehearsal."""
    errors = list(document["reasons"]) if document["verdict"] != "clean" else []
    for app in document["apps"]:
        requests = app["acknowledged"]
        if min(requests.values()) < MIN_REQUESTS:
            errors.append(f"{app['name']}: fewer than {MIN_REQUESTS} requests on one side: {requests}")
        if app["lost_writes"]:
            errors.append(f"{app['name']}: {app['lost_writes']} writes lost")
        if app["engine_outage_seconds"] > MAX_CHOSEN_WAIT:
            errors.append(
                f"{app['name']}: migrate waited {app['engine_outage_seconds']} s of the outage by its own choice (limit {MAX_CHOSEN_WAIT} s)"
            )
    return errors or ([] if document["verdict"] == "clean" else [document["verdict"]])
