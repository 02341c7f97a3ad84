"""Measures the copy of a volume beside `rsync -aHAXS --delete`, with the same files in one run.

rsync sends to its daemon on the loopback interface, without encryption and without a proof, and its time ends with a sync. `volume_copy` encrypts,
computes SHA-256 on both sides, and syncs. Its two processes are running when a pass is asked for, as in a move.

    python -m benchmarks.volume_copy [small] [large] [million] [--scale 0.1] [--rounds 3] [--image]
"""

import argparse
import os
import random
import re
import shutil
import socket
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext
from pathlib import Path
from typing import NamedTuple

from benchmarks.measured import empty_folder, print_results
from tests.data.volume_copy.processes import Copy
from tests.data.volume_copy.volumes import change, mounted

#: In a move, a file that has not changed for ten minutes is not read again. The benchmark does not wait so long after it has created its files.
AT_REST = 1.0
_PAGE, _IN_FOLDER = 8192, 500
IMAGE = (24 << 10, "mkfs.ext4", "-q", "-N", "2200000", "-E", "assume_storage_prezeroed=1")  # MiB, and the command
Result = tuple[str, str, str, bool]


class Cost(NamedTuple):
    seconds: float
    processor: float  # seconds, of both sides
    sent: float  # bytes


def small_files(folder: Path, count: int, size: int = 4000, in_folder: int = _IN_FOLDER) -> None:
    content = random.Random(1).randbytes(size + 1000)  # noqa: S311 - the same contents in each run
    for number in range(count):
        if number % in_folder == 0:
            (parent := folder / f"{number // in_folder:04}").mkdir()
        file = os.open(f"{parent}/file-{number}.jpg", os.O_WRONLY | os.O_CREAT, 0o644)
        os.write(file, content[number % 1000 : number % 1000 + size])
        os.close(file)


def names_in_one_folder(folder: Path, count: int) -> None:
    small_files(folder, count * 4 // 5, size=40, in_folder=count)
    for number in range(count // 5):
        os.link(f"{folder}/0000/file-{number}.jpg", f"{folder}/0000/link-{number}.jpg")


def large_file(folder: Path, size: int) -> None:
    with (folder / "database").open("wb") as file:
        for _ in range(size >> 20):
            file.write(os.urandom(1 << 20))


def change_pages(database: Path) -> None:
    """Changes 1 % of them."""
    pages = database.stat().st_size // _PAGE
    for page in random.sample(range(pages), pages // 100):
        change(database, page * _PAGE, os.urandom(_PAGE))


def _processor_seconds(pid: int) -> float:
    """With those of the children that have ended."""
    return sum(map(int, Path(f"/proc/{pid}/stat").read_text(encoding="ascii").rpartition(")")[2].split()[11:15])) / os.sysconf("SC_CLK_TCK")


def _pids(copy: Copy) -> list[int]:
    return [side.process.pid for side in (copy.sender, copy.receiver) if side.process]


def peak_memory(copy: Copy) -> list[float]:
    """MiB of the sender and of the receiver."""
    statuses = [Path(f"/proc/{pid}/status").read_text(encoding="ascii") for pid in _pids(copy)]
    return [int(status.split("VmHWM:")[1].split()[0]) / 1024 for status in statuses]


def own_pass(copy: Copy, kind: str, **options: str) -> Cost:
    os.sync()
    began, used = time.perf_counter(), sum(map(_processor_seconds, _pids(copy)))
    result = copy.send(kind, **options)
    return Cost(time.perf_counter() - began, sum(map(_processor_seconds, _pids(copy))) - used, result["sent_bytes"])


@contextmanager
def rsync_to(work: Path) -> Iterator[Callable[[], Cost]]:
    """Yields a function that makes one pass from `source` to `rsync`."""
    (work / "rsync").mkdir()
    settings = f"use chroot = no\nmunge symlinks = no\nreverse lookup = no\nlog file = /dev/null\n[volume]\npath = {work}/rsync\nread only = no\n"
    (work / "rsyncd.conf").write_text(settings + ("uid = 0\ngid = 0\n" if os.geteuid() == 0 else ""))

    def one_pass() -> Cost:
        os.sync()
        began, used = time.perf_counter(), sum(os.times()[2:4])
        address = f"rsync://127.0.0.1:{listener.getsockname()[1]}/volume"
        command = ["rsync", "-aHAXS", "--delete", "--numeric-ids", "--stats", f"{work}/source/", address]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as client, listener.accept()[0] as connection:
            subprocess.run(["rsync", "--daemon", f"--config={work}/rsyncd.conf"], stdin=connection.fileno(), check=True)
            output = client.communicate()[0]
        subprocess.run(["sync", "--file-system", work], check=True)
        if client.returncode:
            sys.exit(f"rsync exited with {client.returncode}")
        return Cost(time.perf_counter() - began, sum(os.times()[2:4]) - used, int(re.sub(r"\D", "", output.split("bytes sent:")[1].split()[0])))

    with socket.create_server(("127.0.0.1", 0)) as listener:
        yield one_pass


def compared(name: str, pairs: list[tuple[Cost, Cost]]) -> tuple[Cost, float]:
    """Prints the medians. Returns our own, and the median of the ratios of the times."""
    own, rsync = (Cost(*map(statistics.median, zip(*costs, strict=True))) for costs in zip(*pairs, strict=True))
    for label, cost in ((name, own), ("  rsync", rsync)):
        print(f"{label:<40} {cost.seconds:7.2f} s {cost.processor:7.2f} s of processor {cost.sent / 1e6:8.1f} MB", flush=True)
    return own, statistics.median(ours.seconds / theirs.seconds for ours, theirs in pairs)


def passes(work: Path, rounds: int, write: Callable[[], None], repeats: int = 1) -> tuple[list[tuple[Cost, Cost]], list[tuple[Cost, Cost]]]:
    """The costs of the first and of `repeats` last passes in each round, beside those of rsync. `write` changes the source between them."""
    first, last = [], []
    for number in range(rounds):
        time.sleep(AT_REST)  # the copier takes a file that has just changed for one in use
        with Copy(work / "source", work / f"copy-{number}", work, at_rest=AT_REST) as copy, rsync_to(work) as rsync:
            first.append((own_pass(copy, "early"), rsync()))
            compared(f"round {number + 1} of {rounds}, first pass", first[-1:])
            for _ in range(repeats):
                write()
                last.append((own_pass(copy, "last"), rsync()))
        (work / "rsync").rename(work / f"rsync-{number}")  # ext4 is slow to create files while it avoids inodes that were freed just now
    return first, last


def first_pass_result(name: str, pairs: list[tuple[Cost, Cost]]) -> Result:
    ratio = compared(f"first pass, {name}", pairs)[1]
    return f"first pass, {name}", f"{ratio:.2f} × rsync", "<= 1.2 ×", ratio <= 1.2  # noqa: PLR2004 - the limit


def small(work: Path, scale: float, rounds: int) -> Iterator[Result]:
    count = int(100_000 * scale)
    small_files(work / "source", count)

    def write() -> None:
        for number in random.sample(range(count), 100):
            change(work / "source" / f"{number // _IN_FOLDER:04}" / f"file-{number}.jpg", 100, os.urandom(8))

    first, last = passes(work, rounds, write, repeats=3)
    yield first_pass_result(f"{count:,} files", first)
    ratio = compared(name := f"last pass, {count:,} files, 100 changed", last)[1]
    yield name, f"{ratio:.2f} × rsync", "<= 1.0 ×", ratio <= 1


def large(work: Path, scale: float, rounds: int) -> Iterator[Result]:
    size = int(2048 * scale) << 20
    large_file(work / "source", size)
    first, last = passes(work, rounds, lambda: change_pages(work / "source" / "database"))
    yield first_pass_result(f"{size >> 20} MiB file", first)
    share = compared(name := f"last pass, {size >> 20} MiB file, 1 % changed", last)[0].sent / size
    yield name, f"{share:.1%} sent", "<= 7%", share <= 0.07  # noqa: PLR2004 - the limit


def million(work: Path, scale: float, _: int) -> Iterator[Result]:
    """The hardest case for the memory: all names are in one folder, and a fifth of them are further names of a file."""
    count = int(1_000_000 * scale)
    names_in_one_folder(work / "source", count)
    time.sleep(AT_REST)  # the copier takes a file that has just changed for one in use
    with Copy(work / "source", work / "copy", work, at_rest=AT_REST) as copy:
        for kind in ("early", "last"):
            cost = own_pass(copy, kind)
            print(
                f"{f'{kind} pass, {count:,} files':<40} {cost.seconds:7.2f} s {cost.processor:7.2f} s of processor {cost.sent / 1e6:8.1f} MB",
                flush=True,
            )
        memory = peak_memory(copy)
        print(
            "index:", " and ".join(f"{sum(file.stat().st_size for file in side.state.iterdir()) >> 20} MiB" for side in (copy.sender, copy.receiver))
        )
    yield f"memory, {count:,} files in one folder", " and ".join(f"{side:.0f} MiB" for side in memory), "<= 150 MiB a side", max(memory) <= 150  # noqa: PLR2004 - the limit


def main() -> int:
    """Returns 1 if a figure misses its limit."""
    cases = {case.__name__: case for case in (small, large, million)}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cases", nargs="*", metavar="CASE")
    parser.add_argument("--scale", type=float, default=1.0, help="factor for the sizes")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--image", action="store_true", help="use an ext4 image, so that no sync waits for other programs; it needs root")
    arguments = parser.parse_args()
    if not {*arguments.cases} <= {*cases}:
        parser.error(f"the cases are {', '.join(cases)}")
    if not shutil.which("rsync"):
        parser.error("rsync is not installed")
    results: list[Result] = []
    for name in arguments.cases or cases:
        with empty_folder("volume-copy") as folder, mounted(folder / "image", *IMAGE) if arguments.image else nullcontext(folder) as work:
            (work / "source").mkdir()
            results += cases[name](work, arguments.scale, arguments.rounds)
    return print_results(results)


if __name__ == "__main__":
    sys.exit(main())
