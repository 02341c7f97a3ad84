"""The figures of a rehearsal, which the manual cites. `PYTEST_ARGS=-rP` shows them also for the tests that pass."""

import sys


def show_figures(document):
    crashes = document["crashes"]
    lines = [f"{document['verdict']} with {len(document['faults'])} faults, in {document['wall_seconds']:.0f} s"]
    if crashes["points"]:
        lines.append(f"{crashes['points']} points, {crashes['recovered']} recovered, {crashes['by_sigkill']} real kills, {crashes['parked']} parked")
    lines += [f"{app['name']} was down for {app['outage_seconds']:g} s" for app in document["apps"] if app["outage_seconds"]]
    sys.stdout.writelines(f"{line}\n" for line in lines)
