"""The time until the six components of `real_platform.py` are ready on an empty Talos, beside that of release 0.4.0.

    tests/e2e/run tests/e2e/benchmark_platform.py -s

Both versions read one K3s, and each has a new Talos and the plan that its own `migrate init` writes. Chart downloads do not count.
They take turns, because the first run also pays for what is still cold on the machine.
"""

import sys
import time
from contextlib import ExitStack
from datetime import datetime
from statistics import median

from tests.e2e.benchmark_downtime import show
from tests.e2e.case import Case, OwnClusters
from tests.e2e.operating import PLAN_NAME, install_release
from tests.e2e.real_platform import RealPlatform, carry_all_components, is_ready
from tests.e2e.site import charts, cloudnative_pg
from tests.e2e.site.network import run
from tests.e2e.site.waiting import Repeated, wait_for

BASELINE = "9ab15901"
NOW = "now"
LIMIT = 0.5
RUNS = 3


def advance_one_phase(case):
    def answer(question):
        if "Have you installed cloudnative-pg" in question:
            case.target.kubectl("apply", "--server-side", "--filename=-", stdin=cloudnative_pg.release_manifest())
        return PLAN_NAME if question.endswith("to confirm:") else "y"

    return case.migrate("advance --once", answer=answer)


def start_of_first_task(case, since):
    """Neither the start of the command nor the checks of the phase count."""
    transitions = [entry["transition"] for entry in case.json("history")["entries"] if entry["transition"]]
    starts = [datetime.fromisoformat(found["begun"]).timestamp() for found in transitions if found["subject"].startswith("task/")]
    return min(start for start in starts if start >= since)


def seconds_until_ready(case, options=""):
    case.migrate(f"init --source-context {case.source.name} --target-context {case.target.name} {options}")
    carry_all_components(case)
    server = charts.serve(case.site, case.folder.parent / "charts", charts.use_in_plan(case.folder))
    try:
        case.migrate(f"pin --replace --confirm {PLAN_NAME}")
        advance_one_phase(case)
    finally:
        server.shutdown()
        server.server_close()
    assert [phase["state"] for phase in case.json("status")["phases"]].count("closed") == 1

    ready_at, began = [], time.time()
    watcher = Repeated(lambda: ready_at or (is_ready(case.target) and ready_at.append(time.time())), 0.5)
    try:
        advance_one_phase(case)
        wait_for("the platform on Talos", lambda: ready_at)
    finally:
        watcher.stop()
    return ready_at[0] - start_of_first_task(case, began)


def begin_again(home, number):
    """K3s forgets the first migration, and gets another empty Talos."""
    home.source.request("DELETE", "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/portkey-migrate")
    home.source.request("DELETE", "/api/v1/namespaces/kube-system/secrets/portkey-migrate-journal")
    home.lose_talos(f"gable{number}", f"192.168.1.{61 + number}")
    home.target.kubectl("create", "service", "loadbalancer", "first", "--namespace=kube-system", "--tcp=9")  # as `OwnClusters` gives the first one


def test_platform_is_ready_in_half_the_time_of_the_release(tmp_path_factory, tmp_path, installed, site):
    release = install_release(tmp_path_factory.mktemp("release"), BASELINE)
    run(sys.executable, "-m", "compileall", "-q", "-j0", release.parent, installed.parent)  # as pip does for an owner
    with ExitStack() as stack:
        home = OwnClusters(tmp_path, installed, site, stack, ("coredns", "local-path"), talos_is_empty=True)
        platform = RealPlatform(home, tmp_path / "platform", stack)
        platform.install()
        versions = {NOW: (installed, ""), BASELINE: (release, f"--repo {platform.repository.folder}")}
        seconds = {name: [] for name in versions}
        for number, name in enumerate([*versions] * RUNS):
            if number:
                begin_again(home, number)
            program, options = versions[name]
            seconds[name].append(seconds_until_ready(Case(tmp_path_factory.mktemp("case"), program, site, *home.clusters), options))
            show(f"{name}: {seconds[name][-1]:.1f} s")
    now = median(seconds[NOW])
    baseline = median(seconds[BASELINE])
    show(f"{'':30}{BASELINE:>10}{NOW:>10}")
    show(f"{f'platform is ready (limit {LIMIT})':30}{baseline:10.1f}{now:10.1f}{now / baseline:8.2f}")
    assert now / baseline <= LIMIT
