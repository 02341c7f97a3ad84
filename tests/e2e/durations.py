"""The record of how long each test on clusters took when it last passed. As a program, it prints the sum of each area."""

import fcntl
import json
import time
from collections import Counter
from pathlib import Path

import pytest

FILE = Path(__file__).with_name("durations.json")
AREAS = Path(__file__).with_name("areas")


def key_of(item):
    return f"{item.path.parent.name}/{item.path.name}::{item.name}"


def read(file=FILE):
    """Seconds by the key of each test."""
    return json.loads(file.read_text())


def _exists(key):
    file, _, name = key.partition("::")
    return (AREAS / file).exists() and f"def {name.partition('[')[0]}(" in (AREAS / file).read_text()


def record(key, seconds, file=FILE):
    """Writes one duration, and forgets the tests that are gone. Several networks can do so at the same time."""
    with file.open("r+") as stream:
        fcntl.flock(stream, fcntl.LOCK_EX)
        durations = json.load(stream) | {key: round(seconds)}
        text = json.dumps({key: durations[key] for key in sorted(filter(_exists, durations))}, indent=2)
        stream.seek(0)
        stream.write(f"{text}\n")
        stream.truncate()


class Recorder:
    """A plugin of pytest. A duration includes the test's home, but not the shared clusters, which each run starts once."""

    def __init__(self):
        self._seconds = 0.0
        self._has_passed = True

    def pytest_runtest_logstart(self):
        self._seconds = 0.0
        self._has_passed = True

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(self, fixturedef):
        began = time.monotonic()
        value = yield
        if fixturedef.scope == "session":
            self._seconds -= time.monotonic() - began
        return value

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self, item):
        report = yield
        self._seconds += report.duration
        self._has_passed &= report.passed
        if report.when == "teardown" and self._has_passed:
            record(key_of(item), self._seconds)
        return report


def main():
    seconds = Counter()
    tests = Counter()
    for key, duration in read().items():
        for area in (key.partition("/")[0], "all"):
            seconds[area] += duration
            tests[area] += 1
    for area in (*sorted({file.parent.name for file in AREAS.glob("*/test_*.py")}), "all"):
        print(f"{area:<10} {tests[area]:4} recorded tests {seconds[area] / 60:4.0f} min")  # noqa: T201 - the output of this command


if __name__ == "__main__":
    main()
