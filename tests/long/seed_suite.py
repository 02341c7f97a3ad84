"""`make test-lab SUITE=rehearsals`: rehearses each app with the seeds 1 to 50 and their random faults, and prints one line for each.

It exits with 1 if one is not clean.
`make test-lab SUITE=rehearsals ARGS="1-5 app/speedtest"` runs some of them, `SAMPLE=TEXT` a sample (`sampling.py`).
"""

import sys
import tempfile
from pathlib import Path
from typing import Any

from portkey_migrate.commands.cli import paths
from portkey_migrate.commands.rehearsal.rehearse import rehearse
from tests.long.suite import Outcome, exit_status, outcomes
from tests.support.samples import sample_from_environment

SEEDS = range(1, 51)
SAMPLE = 4  # rehearsals, spread over the apps
SUBJECTS = ("app/vaultwarden", "app/speedtest")
#: Seconds of an outage that `migrate` may wait by its own choice: the last interval of three polls, and of one that a fault repeats.
MAX_CHOSEN_WAIT = 0.125
MIN_REQUESTS = 100  # requests that each side must have answered: without users, a verdict would mean nothing


def summary(document: dict[str, Any]) -> str:
    """One line for a rehearsal: verdict, what users saw, and the faults."""
    app = next((item for item in document["apps"] if f"app/{item['name']}" == document["subject"]), None)
    users = ""
    if app is not None:
        requests = app["acknowledged"]
        users = f"{requests['source']} K3s {requests['target']} Talos, lost {app['lost_writes']}, down {app['outage_seconds']:g} s"
        users += f" ({app['engine_outage_seconds']:g} s by choice)" if app["outage_seconds"] else ""
    faults = "; ".join(_fault(item) for item in document["faults"]) or "no fault"
    head = f"{document['subject']} seed {document['seed']:>2}  {document['verdict']:<9}"
    return f"{head}  {users}  {document['wall_seconds']:.1f} s  {document['fingerprint'][:8]}  {faults}"


def _fault(fault: dict[str, Any]) -> str:
    hit = ", ".join(call["at"] for call in fault["hit"]) or "did not occur"
    return f"{fault['kind']}@{fault['nth']} {hit}"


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


def run_one(job: tuple[str, int]) -> Outcome:
    subject, seed = job
    with tempfile.TemporaryDirectory(prefix="pm-rehearsal-") as folder:
        document = rehearse(subject, seed=seed, home=paths.home(None), folder=Path(folder))
    return Outcome(summary(document), tuple(errors_of(document)), f'make test-lab SUITE=rehearsals ARGS="{seed} {subject}"')


def main(argv: list[str]) -> int:
    first, _, last = (argv[0] if argv else f"{SEEDS[0]}-{SEEDS[-1]}").partition("-")
    jobs = [(subject, seed) for subject in argv[1:] or SUBJECTS for seed in range(int(first), int(last or first) + 1)]
    if not argv:
        jobs = sample_from_environment().choose(jobs, SAMPLE, "rehearsals", kind=lambda job: job[0])
    results = list(outcomes("rehearsals", run_one, jobs))
    failed = [outcome for outcome in results if outcome.errors]
    sys.stdout.write(f"{len(results) - len(failed)} of {len(results)} rehearsals are clean\n")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(exit_status(main))
