"""The time of `migrate advance` from `planned` to `protected` with a trial, beside that of release 0.4.0.

    tests/e2e/run tests/e2e/benchmark_whole_move.py -s
    ROUNDS=5 tests/e2e/run tests/e2e/benchmark_whole_move.py -s

Each move has a new home with one small app, and the unchanged plan that its own `migrate init` writes. No request may fail.
"""

import json
import os
import statistics
import subprocess
import sys
import time
from collections import Counter
from typing import NamedTuple

from portkey_migrate.core.cluster.own_pods import COPY_IMAGE, DEFAULT_IMAGES
from tests.e2e.benchmark_downtime import deploy, failed, show, used
from tests.e2e.case import Case
from tests.e2e.operating import PLAN_NAME, install_release
from tests.e2e.site.network import run

BASELINE = "9ab15901"
NOW = "now"
ROUNDS = int(os.environ.get("ROUNDS", "3"))
LIMIT = 1.0  # for the ratio of the medians
LIMIT_OF_DOWNTIME = 1.1  # a tenth for noise
SHORT = 0.3  # seconds; the profile sums up shorter steps
IMAGES = (DEFAULT_IMAGES[COPY_IMAGE], "haproxy", "registry.example/notes:1")


class Move(NamedTuple):
    steps: Counter  # the seconds of each step or check, from the end of the one before it
    downtime: float
    longest_wait: float

    @property
    def seconds(self):
        return self.steps.total()


def pull_images(clusters):
    """Otherwise only the first move would wait for them."""
    containers = [{"name": f"image-{n}", "image": image, "command": ["/none"]} for n, image in enumerate(IMAGES)]
    pod = {"metadata": {"name": "images"}, "spec": {"restartPolicy": "Never", "containers": containers}}
    for cluster in clusters:
        cluster.request("POST", "/api/v1/namespaces/default/pods", pod).raise_for_status()
    for cluster in clusters:
        cluster.kubectl("wait", "--namespace=default", "--for=jsonpath={.status.phase}=Failed", "pod/images", "--timeout=4m")
        cluster.kubectl("delete", "--namespace=default", "pod/images")


def timed_steps(case):
    steps = Counter()
    before = time.monotonic()
    with case.start("advance app notes --to protected -y --events jsonl -o json", stderr=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        for event in (json.loads(line) for line in process.stderr if line.startswith("{")):
            if event["event"] in ("step", "check"):
                now = time.monotonic()
                name = event["name"].partition(":")[0] if steps else "start of the command"
                steps[name if event["subject"].startswith(("app/", "phase/")) else f"trial: {name}"] += now - before
                before = now
        outcome = json.load(process.stdout)
    steps["end of the command"] = time.monotonic() - before
    assert process.returncode == 0, outcome
    assert outcome["trial"]["result"] == "passed", outcome
    return steps


def move(case):
    deploy(case, ["notes"])
    case.migrate(f"init --source-context {case.source.machine.name} --target-context {case.target.machine.name}")
    case.migrate(f"pin --replace --confirm {PLAN_NAME}")
    with used("notes", rate=5) as answers:
        steps = timed_steps(case)
    assert failed(answers) == []
    ((start, end, *_),) = case.downtimes()
    return Move(steps, end - start, max(answer.ended - answer.sent for answer in answers))


def show_profile(moves):
    """The mean seconds of each step, in the order of today's move."""
    short = Counter()
    show(f"{'':46}{BASELINE:>10}{NOW:>10}")
    for step in {**moves[NOW][0].steps, **moves[BASELINE][0].steps}:
        means = {version: statistics.mean(one.steps[step] for one in moves[version]) for version in moves}
        if max(means.values()) < SHORT:
            short.update(means)
        else:
            show_row(step, means)
    show_row("all shorter steps", short)


def show_row(title, seconds, note=""):
    show(f"{title:46}{seconds[BASELINE]:10.1f}{seconds[NOW]:10.1f}{note}")


def compare(title, moves, figure):
    """Shows the medians of a figure, and returns their ratio."""
    medians = {version: statistics.median(map(figure, moves[version])) for version in moves}
    ratio = medians[NOW] / medians[BASELINE]
    show_row(title, medians, f"{ratio:8.2f}")
    return ratio


def test_whole_move_takes_no_longer_than_that_of_the_release(tmp_path_factory, installed, site, clusters):
    commands = {BASELINE: install_release(tmp_path_factory.mktemp("release"), BASELINE), NOW: installed}
    run(sys.executable, "-m", "compileall", "-q", "-j0", *(folder.parent for folder in commands.values()))  # as pip does for an owner
    pull_images(clusters)
    moves = {BASELINE: [], NOW: []}
    for version in (NOW, BASELINE) * ROUNDS:  # what is still cold counts against today's move
        case = Case(tmp_path_factory.mktemp("case"), commands[version], site, *clusters)
        moved = move(case)
        case.clean_up()
        show(f"{version}: {moved.seconds:.1f} s, down for {moved.downtime:.1f} s")
        moves[version].append(moved)
    show_profile(moves)
    whole = compare(f"whole move (limit {LIMIT})", moves, lambda one: one.seconds)
    down = compare(f"downtime (limit {LIMIT_OF_DOWNTIME})", moves, lambda one: one.downtime)
    compare("longest wait of a request", moves, lambda one: one.longest_wait)
    assert whole <= LIMIT
    assert down <= LIMIT_OF_DOWNTIME
