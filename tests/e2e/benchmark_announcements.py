"""The downtimes of the real apps, beside those that `migrate` has announced. It needs an idle machine.

    tests/e2e/run tests/e2e/benchmark_announcements.py -s
    APPS=ntfy,syncthing NETWORK=kube-proxy tests/e2e/run tests/e2e/benchmark_announcements.py -s

Each app moves for the first time and is rolled back, while its client writes. The directions are judged apart, because a rollback is announced
with the time of its move, which is easier.
"""

import os
import re
from contextlib import ExitStack
from typing import NamedTuple

import pytest

from tests.e2e.apps.home import Home
from tests.e2e.areas.trials.test_real_apps import chosen_apps, do, write_plan
from tests.e2e.benchmark_downtime import show
from tests.e2e.judge import announced_downtimes

SHARE = 0.8  # of the downtimes that have to fit
TOLERANCE = 5.0  # seconds, or half of the announcement if that is more
ANNOUNCEMENT = re.compile(r"Expected downtime: about (?:(?P<minutes>\d+)m )?(?:(?P<seconds>\d+)s )?\((?P<basis>[^)]*)\)")


class Downtime(NamedTuple):
    app: str
    announced: int
    basis: str
    seconds: float
    load: float

    @property
    def fits(self):
        return abs(self.seconds - self.announced) <= max(TOLERANCE, self.announced / 2)

    def __str__(self):
        verdict = "fits" if self.fits else "MISSES"
        return f"{self.app:<15} said {self.announced:3} s, took {self.seconds:5.1f} s  {verdict:<6}  load {self.load:4.1f}  {self.basis}"


def measure(case, app, command):
    """The announcement is read from the screen, because its rounding counts too."""
    said = ANNOUNCEMENT.search(do(case, command))
    assert said, f"`migrate {command}` has announced no downtime"
    announced = 60 * int(said["minutes"] or 0) + int(said["seconds"] or 0)
    start, end = announced_downtimes(case.json("history"))[app][-1]
    return Downtime(app, announced, said["basis"], end - start, os.getloadavg()[0])


def share_that_fits(title, downtimes, apps):
    fitting = sum(downtime.fits for downtime in downtimes)
    show("\n".join([f"{title}: {fitting} of {apps} fit (limit: {SHARE:.0%})", *map(str, downtimes)]))
    return fitting / apps


@pytest.mark.filterwarnings("ignore:unclosed <socket.socket:ResourceWarning:paho.mqtt.client")
@pytest.mark.timeout(3 * 3600)
def test_downtimes_are_as_announced(case):
    moves = []
    rollbacks = []
    with ExitStack() as stack:
        home = Home(case, chosen_apps(), stack)
        write_plan(case)
        for name, client in home.clients.items():
            with home.attending(client):
                client.before_move()
                moves.append(measure(case, name, f"advance app {name} --to protected"))
                home.check_writes(client, "in the move")
                client.before_rollback()
                rollbacks.append(measure(case, name, f"rollback app {name}"))
                home.check_writes(client, "in the rollback")
    show(f"{case.target.network}, {os.cpu_count()} cores")
    of_moves = share_that_fits("first moves", moves, len(home.clients))
    of_rollbacks = share_that_fits("rollbacks", rollbacks, len(home.clients))
    assert home.all_faults() == []
    assert min(of_moves, of_rollbacks) >= SHARE
