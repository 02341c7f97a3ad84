"""What placeholders add to the preparation and to the downtime of a small app with SQLite.

    tests/e2e/run tests/e2e/benchmark_placeholders.py -s

Each round moves two equal apps, one of them with recipes that lack the placeholders. A first move, which is not counted, connects the clusters
and brings the images, so that the baseline does not pull them in its downtime.
"""

import statistics
import time

from tests.e2e.benchmark_downtime import ROUNDS, deploy, show
from tests.e2e.judge import announced_downtimes

#: For the ratios of the medians. No step is added to the downtime, and equal downtimes differ by about a tenth.
LIMITS = {"preparation": 1.25, "downtime": 1.1}
WITHOUT_PLACEHOLDERS = """
from portkey_migrate.moves.recipes import arrival
arrival.try_pods = lambda inventory, turn, meanwhile=(): meanwhile
"""


def measure(case, app, *, has_placeholders):
    """The seconds of the preparation and of the downtime."""
    folder = case.home / app
    folder.mkdir()
    (folder / "sitecustomize.py").write_text("" if has_placeholders else WITHOUT_PLACEHOLDERS)
    case.environment["PYTHONPATH"] = str(folder)
    began = time.monotonic()
    output = case.migrate(f"advance app {app} --to prepared -y")
    preparation = time.monotonic() - began
    assert ("target-can-run-the-pods" in output) == has_placeholders
    case.migrate(f"advance app {app} --to protected -y")
    ((start, end),) = announced_downtimes(case.json("history"))[app]
    show(f"{app}: prepared in {preparation:.1f} s, down for {end - start:.1f} s")
    return {"preparation": preparation, "downtime": end - start}


def test_placeholders_add_little_to_the_preparation_and_nothing_to_the_downtime(case):
    apps = {f"{'with' if has else 'without'}-{n}": has for n in range(ROUNDS) for has in ((True, False) if n % 2 else (False, True))}
    deploy(case, ["first", *apps])
    case.init()
    measure(case, "first", has_placeholders=True)
    times = {app: measure(case, app, has_placeholders=has) for app, has in apps.items()}
    ratios = {}
    for part, limit in LIMITS.items():
        with_them, without = (statistics.median(times[app][part] for app in apps if apps[app] == has) for has in (True, False))
        ratios[part] = with_them / without
        show(f"{case.target.network}: {part} {with_them:.1f} s with placeholders, {without:.1f} s without: {ratios[part]:.2f} (limit {limit})")
    assert [part for part, limit in LIMITS.items() if ratios[part] > limit] == []
