"""Measures how long it takes to load and validate a plan of 1,000 apps, relative to PyYAML's C loader with the same files."""

import sys
import time
from pathlib import Path

import yaml

from benchmarks.measured import empty_folder, print_results
from portkey_migrate.core.plan.loader import load
from portkey_migrate.core.plan.names import Names

APPS, ROUNDS, MAX_RATIO = 1000, 7, 1.4
_APP = """\
    method: stateless
    outage: 3m
    soak: 7d
    window: Sat 14:00-18:00
    http: /alive
    needs: {task/users-are-informed: done}
    tell: "Passwords stay readable; saving waits about 3 minutes."
"""


def write(folder_path: Path) -> list[bytes]:
    """Writes the files of the plan and returns their content."""
    app_names = [f"app-{n}" for n in range(APPS)]
    phases = folder_path / "phases"
    phases.mkdir()
    (phases / "migration.yaml").write_text("schema: portkey.dev/v1\nname: large\ntimezone: UTC\nsource: {kind: k3s}\ntarget: {kind: talos}\n")
    (phases / "apps.yaml").write_text("apps:\n" + "".join(f"  {name}:\n{_APP}" for name in app_names))
    items = "".join(f"  - app: {name}\n" for name in app_names)
    (phases / "1-first.yaml").write_text("goal: g\ndo:\n  - {task: users-are-informed, ask: 'ok?'}\n" + items)
    return [path.read_bytes() for path in sorted(phases.iterdir())]


def main() -> int:
    """Compares the shortest times. Returns 1 if the ratio is above its limit."""
    names = Names(methods=frozenset({"stateless"}), checks=frozenset(), tasks=frozenset())
    plan_times, yaml_times = [], []
    with empty_folder("plan") as work_folder:
        files = write(work_folder)
        for _ in range(ROUNDS):
            start = time.perf_counter()
            load(work_folder, names)
            plan_times.append(time.perf_counter() - start)
            start = time.perf_counter()
            for content in files:
                yaml.load(content, Loader=yaml.CSafeLoader)
            yaml_times.append(time.perf_counter() - start)
    ratio = min(plan_times) / min(yaml_times)
    return print_results([(f"a plan of {APPS} apps", f"{ratio:.2f}x, {min(plan_times) * 1000:.0f} ms", f"<= {MAX_RATIO}x", ratio <= MAX_RATIO)])


if __name__ == "__main__":
    sys.exit(main())
