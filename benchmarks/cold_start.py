"""Measures the start-up time of `migrate --help` and `migrate status`, relative to an empty Python program."""

import subprocess
import sys

from benchmarks.measured import EMPTY_PROGRAM, MIGRATE, REPO, empty_folder, measure_in_turns, print_results

MAX_RATIOS = {"migrate --help": 10.0}
MAX_RATIO = 20.0  # of all others


def main() -> int:
    """Compares the shortest times, by the clock and of the processor. Returns 1 if a ratio is above its limit."""
    with empty_folder("cold-start") as work_folder:
        (work_folder / "phases").mkdir()
        subprocess.run([sys.executable, "-m", "benchmarks.journals", str(work_folder / "moved"), "42"], cwd=REPO, check=True)
        cases = {
            "python -c pass": EMPTY_PROGRAM,
            "migrate --help": (MIGRATE, "--help"),
            "migrate status, no journal": (MIGRATE, "status", "--state", "none"),
            "migrate status, 42 apps": (MIGRATE, "status", "--state", "moved"),
            "migrate status app NAME": (MIGRATE, "status", "app", "app-00001", "--state", "moved"),
        }
        measured = measure_in_turns(cases, 21, work_folder)
    baseline = measured.pop("python -c pass")
    print(f"python -c pass: {baseline.shortest * 1000:.0f} ms, {baseline.least_cpu * 1000:.0f} ms of processor time, {baseline.peak_memory:.1f} MiB")
    rows = []
    for name, process in measured.items():
        ratio, cpu_ratio = process.shortest / baseline.shortest, process.least_cpu / baseline.least_cpu
        limit = MAX_RATIOS.get(name, MAX_RATIO)
        figures = f"{ratio:.1f}x, CPU {cpu_ratio:.1f}x, {process.peak_memory:.0f} MiB"
        rows.append((name, figures, f"<= {limit:.0f}x", max(ratio, cpu_ratio) <= limit))
    return print_results(rows)


if __name__ == "__main__":
    sys.exit(main())
