"""A computer outside both clusters that answers by HTTP, as in `cases/route-to-a-nas.yaml`."""

import sys
from contextlib import contextmanager
from pathlib import Path

from tests.e2e.case import CASES
from tests.e2e.judge.users import ask
from tests.e2e.site.waiting import wait_for

URL = "http://nas.home.arpa/"
MANIFEST = CASES / "route-to-a-nas.yaml"


@contextmanager
def switched_on(guest):
    guest.start("nas", [sys.executable, Path(__file__).parent / "site/image_files/web.py"], {"NODE_NAME": "nas"})
    try:
        wait_for("the NAS", lambda: ask("GET", f"http://{guest.address}:8080/").node == "nas")
        yield
    finally:
        guest.stop("nas")


def answers_through(cluster, url=URL):
    return ask("GET", url, at=cluster.machine.address).node == "nas"
