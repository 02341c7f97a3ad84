"""The downtime of a small app with SQLite, moved by `migrate` and by hand with kubectl and tar. Limit for the ratio of the medians: 1.0.

    tests/e2e/run tests/e2e/benchmark_downtime.py -s

Each round moves two equal apps, one in each way. A downtime is the longest time between two writes that a user has had acknowledged.
"""

import json
import os
import statistics
import subprocess
import time
from contextlib import contextmanager
from itertools import pairwise

from tests.e2e import programs
from tests.e2e.case import CASES
from tests.e2e.judge.users import ask
from tests.e2e.site.waiting import Repeated, wait_for

ROUNDS = int(os.environ.get("ROUNDS", "3"))
MANIFEST = (CASES / "notes.yaml").read_text()
CHECKSUMS = (
    'cd /data && find . ! -type d -printf "%P %y %m %U:%G %T@ %l\\0" -o -printf "%P %y %m %U:%G\\0" | sort -z | sha256sum; '
    "find . -type f -print0 | sort -z | xargs -0 sha256sum | sha256sum"
)


def show(text):
    print(text, flush=True)  # noqa: T201 - the result of the benchmark


@contextmanager
def measured(app, downtimes):
    """A user writes twenty times a second. No acknowledged write may be missing afterwards."""
    url, answers = f"http://{app}.home.arpa/", []
    user = Repeated(lambda: answers.append(ask("POST", url, patience=0.5)), 0.05)
    wait_for("an answer of K3s", lambda: any(answer.node == "attic" for answer in answers))
    yield
    wait_for("an answer of Talos", lambda: answers[-1].node == "cellar")
    user.stop()
    written = [answer for answer in answers if answer.status == 200]
    assert {answer.content["id"] for answer in written} <= {*ask("GET", f"{url}ids").content["ids"]}
    downtimes.append(max(later.ended - earlier.ended for earlier, later in pairwise(written)))
    show(f"{app}: down for {downtimes[-1]:.1f} s")


class ByHand:
    """What a careful operator does: stop, copy from Pod to Pod, compare, start, and give the name its new address."""

    def __init__(self, case, app):
        self.case, self.app, self.began = case, app, 0.0

    def kubectl(self, cluster, *arguments):
        return cluster.kubectl(f"--namespace={self.app}", *arguments)

    def done(self, what):
        show(f"  {time.monotonic() - self.began:5.2f}  {what}")

    def prepare(self):
        self.case.target.kubectl("apply", "--filename=-", stdin=MANIFEST.replace("notes", self.app).replace("replicas: 1", "replicas: 0"))
        container = {"name": "copy", "image": "debian:12", "command": ["sleep", "infinity"], "volumeMounts": [{"name": "data", "mountPath": "/data"}]}
        volume = {"name": "data", "persistentVolumeClaim": {"claimName": self.app}}
        pod = {"metadata": {"name": "copy"}, "spec": {"terminationGracePeriodSeconds": 0, "containers": [container], "volumes": [volume]}}
        for cluster in self.case.clusters:
            cluster.request("POST", f"/api/v1/namespaces/{self.app}/pods", pod).raise_for_status()
        for cluster in self.case.clusters:
            self.kubectl(cluster, "wait", "--for=condition=Ready", "pod/copy", "--timeout=4m")

    def move(self):
        source, target = self.case.clusters
        self.began = time.monotonic()
        self.kubectl(source, "scale", "deployment", self.app, "--replicas=0")
        wait_for("the end of the Pod", lambda: not self.kubectl(source, "get", "pods", f"--selector=app={self.app}", "--output=name"))
        self.done("stopped")
        self._copy()
        assert self.kubectl(source, "exec", "copy", "--", "sh", "-c", CHECKSUMS) == self.kubectl(target, "exec", "copy", "--", "sh", "-c", CHECKSUMS)
        self.done("copied and compared")
        for cluster in self.case.clusters:
            self.kubectl(cluster, "delete", "pod", "copy", "--wait=false")
        self.kubectl(target, "scale", "deployment", self.app, "--replicas=1")
        wait_for("the new Pod", lambda: "1" in self.kubectl(target, "get", "deployment", self.app, "--output=jsonpath={.status.readyReplicas}"))
        self.done("started")
        self.case.site.set_address(f"{self.app}.home.arpa", target.machine.address)
        self.done("the name has the address of Talos")

    def _copy(self):
        read, write = (
            [programs.find("kubectl"), f"--kubeconfig={cluster.kubeconfig}", f"--cache-dir={cluster.folder / 'cache'}", f"--namespace={self.app}"]
            for cluster in self.case.clusters
        )
        tar = ["copy", "--", "tar", "-C", "/data", "--numeric-owner"]
        with subprocess.Popen([*read, "exec", *tar, "--format=posix", "-Scf", "-", "."], stdout=subprocess.PIPE) as reader:
            subprocess.run([*write, "exec", "--stdin", *tar, "-Sxpf", "-"], stdin=reader.stdout, check=True)


def move_with_migrate(case, app):
    """Shows each step of the downtime: when it has ended, and how long it took."""
    began = None
    with case.start(f"advance app {app} --to protected -y --events jsonl", stderr=subprocess.PIPE, stdout=subprocess.DEVNULL) as process:
        for event in (json.loads(line) for line in process.stderr if line.startswith("{")):
            began = time.monotonic() if event["event"] == "down" else None if event["event"] == "up" else began
            if began is not None and event["event"] in ("step", "check"):
                show(f"  {time.monotonic() - began:5.2f}  {event['name']} ({event['took']:.2f} s)")
    assert process.returncode == 0


def deploy(case, apps):
    case.source.kubectl("apply", "--filename=-", stdin="\n---\n".join(MANIFEST.replace("notes", app) for app in apps))
    case.site.set_addresses([f"{app}.home.arpa" for app in apps], case.source.machine.address)
    case.source.wait_for_workloads(*apps)


def test_migrate_is_not_slower_than_a_move_by_hand(case):
    rounds = [(f"by-hand-{n}", f"by-migrate-{n}") for n in range(1, ROUNDS + 1)]
    deploy(case, [automatic for _, automatic in rounds])
    case.init()
    deploy(case, [manual for manual, _ in rounds])  # they are not in the plan, so `migrate` prepares nothing for them
    by_hand, by_migrate = [], []
    for manual, automatic in rounds:
        operator = ByHand(case, manual)
        operator.prepare()
        with measured(manual, by_hand):
            operator.move()
        case.migrate(f"advance app {automatic} --to prepared -y")
        with measured(automatic, by_migrate):
            move_with_migrate(case, automatic)
    ratio = statistics.median(by_migrate) / statistics.median(by_hand)
    show(f"migrate {statistics.median(by_migrate):.1f} s, by hand {statistics.median(by_hand):.1f} s: {ratio:.2f} (limit 1.0)")
    assert ratio <= 1.0
