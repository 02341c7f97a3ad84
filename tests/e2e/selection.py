"""Decides which tests on clusters a run has, and in which order."""

import math
import os
from collections import defaultdict

from portkey_migrate.commands.rehearsal.sampling import Sample
from tests.e2e.durations import key_of

#: A run for a release also has the tests with the mark `for_releases`, and each repetition.
IS_RELEASE = bool(os.environ.get("RELEASE"))
#: In seconds.
SHORT_BELOW = 60
LONG_FROM = 200
SAMPLE_SIZES = {"long": 1, "usual": 2, "short": 12}
#: Each sample starts Cilium, and so has this test.
CONFINEMENT = "test_cilium_replaces_kube_proxy_and_leaves_the_computer_as_it_was"


def repetitions(all_of_them, usual_count):
    """What a test repeats: everything for a release, and otherwise a part that changes with the sample of CI."""
    seed = "" if IS_RELEASE else os.environ.get("SAMPLE") or "usual"
    return Sample(seed).choose(all_of_them, usual_count, "repetitions")


def home_of(item):
    """The area and the name of the home that a test shares, or None."""
    mark = item.get_closest_marker("home")
    return mark and (item.path.parent.name, mark.args[0])


def wanted(items, named_files):
    """A test for releases also runs if the command names its file."""
    return [item for item in items if IS_RELEASE or item.path in named_files or not item.get_closest_marker("for_releases")]


def _unit(item):
    """The tests of a journey share one migration, so a sample takes all of them or none."""
    return item.path.name if "journey" in item.fixturenames else key_of(item)


def _length(unit, durations):
    """A test without a record counts as long. One on the shared clusters is never short, because it may have found its home ready."""
    seconds = sum(durations.get(key_of(item), math.inf) for item in unit)
    if seconds >= LONG_FROM:
        return "long"
    return "short" if seconds < SHORT_BELOW and "clusters" not in unit[0].fixturenames else "usual"


def sampled(items, sample, durations):
    units = defaultdict(list)
    for item in items:
        units[_unit(item)].append(item)
    chosen = set()
    for length, count in SAMPLE_SIZES.items():
        names = sorted(name for name, unit in units.items() if _length(unit, durations) == length)
        chosen.update(sample.choose(names, count, length))
    return [item for item in items if _unit(item) in chosen or item.name == CONFINEMENT]


def ordered(items):
    """The shared clusters use the processors from their start to the end of the run, so the tests that do without them come first.

    The tests of a home follow each other, from the one that begins it to the one that ends it.
    """

    def place(item):
        is_first = bool(item.get_closest_marker("begins_home"))
        is_last = bool(item.get_closest_marker("ends_home"))
        return "clusters" in item.fixturenames, home_of(item) or (), not is_first, is_last

    return sorted(items, key=place)
