"""Measures the last pass of a rollback beside that of 1ea84a22, the last release that kept replaced files in the volume itself.

Today they go to another mount of the same disk, as with local-path. Both programs copy the same changes, and take turns at being first.
It needs root, and that commit in the repository.

    python -m benchmarks.copy_back [small] [large] [--scale 0.1] [--rounds 5] [--image]
"""

import argparse
import os
import random
import statistics
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import nullcontext
from pathlib import Path

from benchmarks.measured import empty_folder, print_results
from benchmarks.volume_copy import AT_REST, IMAGE, Cost, Result, change_pages, large_file, own_pass, small_files
from tests.data.volume_copy.processes import Copy
from tests.data.volume_copy.volumes import change, mounted

_RELEASE = "1ea84a22"
_PROGRAM = "portkey_migrate/data/copy/volume_copy"
_LIMIT = 1.2
#: The release needs `copy_file_range`, which the Python in a Pod has, and a portable build lacks.
_PYTHON = sys.executable if hasattr(os, "copy_file_range") else "/usr/bin/python3"
#: The name of a case, and what the app does before each pass.
Case = tuple[str, Callable[[], None]]


def small(volume: Path, scale: float) -> Case:
    small_files(volume, int(100_000 * scale))
    files = sorted(volume.glob("*/*"))

    def write() -> None:
        for file in random.sample(files, 100):
            change(file, 100, os.urandom(8))

    return f"{len(files):,} files, 100 changed", write


def large(volume: Path, scale: float) -> Case:
    size = int(2048 * scale)
    large_file(volume, size << 20)
    return f"{size} MiB file, 1 % changed", lambda: change_pages(volume / "database")


def last_passes(work: Path, write: Callable[[], None], rounds: int) -> tuple[list[Cost], list[Cost]]:
    """Those of today and those of the release. Each round is a rollback with one pass before its downtime."""
    today = Copy(work / "talos", work / "k3s", work, at_rest=AT_REST).with_store(work / "store")
    earlier = Copy(work / "talos", work / "k3s-earlier", work, at_rest=AT_REST)
    earlier.sender.program = earlier.receiver.program = work / _PROGRAM
    for side in (today.sender, today.receiver, earlier.sender, earlier.receiver):
        side.python = _PYTHON
    costs: dict[Copy, list[Cost]] = {today: [], earlier: []}
    with today, earlier:
        for copy in costs:
            copy.send("last")
        for number in range(rounds):
            order = (today, earlier) if number % 2 else (earlier, today)
            write()
            time.sleep(AT_REST)  # the copier takes a file that has just changed for one in use
            for copy in order:
                copy.send("early", keep=f"back-{number}")
            write()
            for copy in order:
                costs[copy].append(own_pass(copy, "last", keep=f"back-{number}"))
            print(f"round {number + 1} of {rounds}: {costs[today][-1].seconds:.2f} s, at {_RELEASE} {costs[earlier][-1].seconds:.2f} s", flush=True)
            subprocess.run(["rm", "-r", *work.glob("store/*"), *work.glob("k3s-earlier/.portkey-migrate-kept-*")], check=True)
    return costs[today], costs[earlier]


def compared(name: str, today: list[Cost], earlier: list[Cost]) -> list[Result]:
    results = []
    for field, label in (("seconds", name), ("processor", "  its processor time")):
        pairs = [(getattr(ours, field), getattr(theirs, field)) for ours, theirs in zip(today, earlier, strict=True)]
        ratio = statistics.median(ours / max(theirs, 0.01) for ours, theirs in pairs)
        seconds = statistics.median(ours for ours, _ in pairs)
        results.append((label, f"{seconds:.2f} s, {ratio:.2f} ×", f"<= {_LIMIT} ×", ratio <= _LIMIT))
    return results


def main() -> int:
    """Returns 1 if a figure misses its limit."""
    cases = {case.__name__: case for case in (small, large)}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cases", nargs="*", metavar="CASE")
    parser.add_argument("--scale", type=float, default=1.0, help="factor for the sizes")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--image", action="store_true", help="use an ext4 image, so that no sync waits for other programs")
    arguments = parser.parse_args()
    if not {*arguments.cases} <= {*cases}:
        parser.error(f"the cases are {', '.join(cases)}")
    if os.geteuid():
        parser.error("only root can mount the folder for the kept files")
    program = subprocess.run(["git", "archive", _RELEASE, _PROGRAM], stdout=subprocess.PIPE, check=True).stdout
    results: list[Result] = []
    for case in arguments.cases or cases:
        with empty_folder("copy-back") as folder, mounted(folder / "image", *IMAGE) if arguments.image else nullcontext(folder) as work:
            subprocess.run(["tar", "-x", "-C", work], input=program, check=True)
            (work / "talos").mkdir()
            name, write = cases[case](work / "talos", arguments.scale)
            results += compared(name, *last_passes(work, write, arguments.rounds))
    return print_results(results)


if __name__ == "__main__":
    sys.exit(main())
