"""The downtime of an app with 2 GiB in 20,000 files, beside two moves by hand: with kubectl and tar, and with two passes of rsync.

    tests/e2e/run tests/e2e/benchmark_large_volume.py -s

Each round moves three equal apps, one in each way. Their files rest for ten minutes first, because the last pass rereads younger ones.
"""

import os
import shutil
import statistics
import time
from collections import defaultdict

import pytest

from portkey_migrate.data.copy.volume_copy.sender import AT_REST
from tests.e2e.benchmark_downtime import ROUNDS, ByHand, deploy, downtime, move_with_migrate, show, used
from tests.e2e.site.network import run

FILES = 20_000
FILES_IN_A_DIRECTORY = 200
SIZE = 2 << 30
#: The largest ratio of the downtime with `migrate` to that of each move by hand.
LIMITS = {"tar": 0.5, "rsync": 1.0}


class WithRsync(ByHand):
    """A move by hand from disk to disk, with a first pass while the app runs. rsync neither encrypts nor compares the contents."""

    def prepare(self):
        super().prepare()
        machine = self.case.target.machine
        settings = machine.folder / "rsyncd.conf"
        volume = self.case.target.volume_folder(self.app, self.app)
        settings.write_text(f"use chroot = no\nreverse lookup = no\nuid = 0\ngid = 0\n[volume]\npath = {volume}\nread only = no\n")
        machine.start("rsync", ["rsync", "--daemon", "--no-detach", f"--config={settings}", "--log-file=/dev/stderr"])
        run(*machine.enter, "timeout", "30", "bash", "-c", "until : </dev/tcp/127.0.0.1/873; do sleep 0.1; done")
        self._pass()

    def transfer(self):
        self._pass()
        self.case.target.machine.stop("rsync")

    def _pass(self):
        source, target = self.case.clusters
        volume = source.volume_folder(self.app, self.app)
        run(*source.machine.enter, "rsync", "-aHAXS", "--delete", "--numeric-ids", f"{volume}/", f"rsync://{target.machine.address}/volume")
        run("sync", "--file-system", target.volume_folder(self.app, self.app))


def fill(volume):
    for number in range(FILES):
        directory = volume / "attachments" / str(number // FILES_IN_A_DIRECTORY)
        directory.mkdir(parents=True, exist_ok=True)
        (directory / str(number)).write_bytes(os.urandom(SIZE // FILES))


def downtime_by_hand(operator):
    operator.prepare()
    os.sync()
    with used(operator.app) as answers:
        operator.move()
    return downtime(answers)


def downtime_with_migrate(case, app):
    case.migrate(f"advance app {app} --to prepared -y")
    os.sync()
    with used(app) as answers:
        steps = move_with_migrate(case, app)
    longest = max(answers, key=lambda answer: answer.ended - answer.sent)
    for ended, step in steps:
        if longest.sent - 2 <= ended <= longest.ended + 2:
            show(f"  {ended - longest.sent:5.2f}  {step}")
    return downtime(answers)


@pytest.mark.timeout(3 * 3600)
def test_downtime_with_a_large_volume_is_short_beside_moves_by_hand(case):
    assert shutil.which("rsync"), "rsync is not installed"
    numbers = range(1, ROUNDS + 1)
    deploy(case, [f"migrate-{number}" for number in numbers])
    case.init()
    for way in LIMITS:  # these apps are not in the plan, so `migrate` prepares nothing for them
        deploy(case, [f"{way}-{number}" for number in numbers])
    for number in numbers:
        for way in ("migrate", *LIMITS):
            fill(case.source.volume_folder(f"{way}-{number}", f"{way}-{number}"))
    show(f"The files rest for {AT_REST:.0f} s.")
    time.sleep(AT_REST)  # the last pass rereads a file with a younger ctime, and no program can set a ctime
    seconds = defaultdict(list)
    for number in numbers:
        seconds["tar"].append(downtime_by_hand(ByHand(case, f"tar-{number}")))
        seconds["rsync"].append(downtime_by_hand(WithRsync(case, f"rsync-{number}")))
        seconds["migrate"].append(downtime_with_migrate(case, f"migrate-{number}"))
        show(f"round {number}: " + ", ".join(f"{way} {times[-1]:.1f} s" for way, times in seconds.items()))
    medians = {way: statistics.median(times) for way, times in seconds.items()}
    ratios = {way: medians["migrate"] / medians[way] for way in LIMITS}
    for way, ratio in ratios.items():
        show(f"{case.target.network}: migrate {medians['migrate']:.1f} s, {way} {medians[way]:.1f} s: {ratio:.2f} (limit {LIMITS[way]})")
    assert [way for way, ratio in ratios.items() if ratio > LIMITS[way]] == []
