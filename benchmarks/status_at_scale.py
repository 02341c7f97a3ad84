"""Measures `migrate status` with 10,000 apps and 120,000 rows. It shows one page and totals, so its time must not grow with the plan."""

import subprocess
import sys

from benchmarks.measured import EMPTY_PROGRAM, MIGRATE, REPO, empty_folder, measure_in_turns, print_results

APPS = 10_000
MAX_RATIO, MAX_MEMORY = 20.0, 30.0  # times the empty program; MiB


def main() -> int:
    """Compares the shortest processor times, and the peak memory. Returns 1 if one is above its limit."""
    with empty_folder("scale") as work_folder:
        (work_folder / "phases").mkdir()
        subprocess.run([sys.executable, "-m", "benchmarks.journals", str(work_folder / "state"), str(APPS)], cwd=REPO, check=True)
        measured = measure_in_turns({"empty": EMPTY_PROGRAM, "status": (MIGRATE, "status", "--state", "state")}, 15, work_folder)
    status = measured["status"]
    ratio = status.least_cpu / measured["empty"].least_cpu
    return print_results(
        [
            (f"migrate status, {APPS} apps", f"{ratio:.1f}x, {status.least_cpu * 1000:.0f} ms", f"<= {MAX_RATIO}x", ratio <= MAX_RATIO),
            (
                f"migrate status, {APPS} apps, peak memory",
                f"{status.peak_memory:.1f} MiB",
                f"<= {MAX_MEMORY:.0f} MiB",
                status.peak_memory <= MAX_MEMORY,
            ),
        ]
    )


if __name__ == "__main__":
    sys.exit(main())
