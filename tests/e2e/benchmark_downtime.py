"""The longest wait of a request while `migrate` moves a small app with SQLite, beside the downtime of a move by hand with kubectl and tar.

    tests/e2e/run tests/e2e/benchmark_downtime.py -s                       # Talos has Cilium
    NETWORK=kube-proxy tests/e2e/run tests/e2e/benchmark_downtime.py -s

Each round moves two equal apps, one in each way. With `migrate`, no request may fail.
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
from tests.e2e.judge.users import User
from tests.e2e.site.waiting import wait_for

ROUNDS = int(os.environ.get("ROUNDS", "3"))
LIMIT = 1.3  # for the ratio of the medians: the measured one, and a tenth for noise (docs/develop/reliability.md says why it is above 1)
MANIFEST = (CASES / "notes.yaml").read_text()
CHECKSUMS = (
    'cd /data && find . ! -type d -printf "%P %y %m %U:%G %T@ %l\\0" -o -printf "%P %y %m %U:%G\\0" | sort -z | sha256sum; '
    "find . -type f -print0 | sort -z | xargs -0 sha256sum | sha256sum"
)


def show(text):
    print(text, flush=True)  # noqa: T201 - the result of the benchmark


@contextmanager
def used(app, rate=20):
    """A user writes `rate` times a second, and this gives the answers. No write may be lost or doubled."""
    user = User(f"http://{app}.home.arpa/", rate=rate)
    try:
        wait_for("an answer of K3s", lambda: any(answer.node == "attic" for answer in user.answers))
        yield user.answers
        wait_for("an answer of Talos", lambda: user.answers[-1].node == "cellar")
    finally:
        user.stop()
    assert list(user.faulty_writes()) == []


def downtime(answers):
    """The longest time between two acknowledged writes."""
    return max(later - earlier for earlier, later in pairwise(sorted(answer.ended for answer in answers if answer.status == 200)))


def failed(answers):
    return [answer for answer in answers if answer.status != 200]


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
        self.transfer()
        self.done("transferred")
        for cluster in self.case.clusters:
            self.kubectl(cluster, "delete", "pod", "copy", "--wait=false")
        self.kubectl(target, "scale", "deployment", self.app, "--replicas=1")
        wait_for("the new Pod", lambda: "1" in self.kubectl(target, "get", "deployment", self.app, "--output=jsonpath={.status.readyReplicas}"))
        self.done("started")
        self.case.site.set_address(f"{self.app}.home.arpa", target.machine.address)
        self.done("the name has the address of Talos")

    def transfer(self):
        source, target = self.case.clusters
        self._copy()
        assert self.kubectl(source, "exec", "copy", "--", "sh", "-c", CHECKSUMS) == self.kubectl(target, "exec", "copy", "--", "sh", "-c", CHECKSUMS)

    def _copy(self):
        read, write = (
            [programs.find("kubectl"), f"--kubeconfig={cluster.kubeconfig}", f"--cache-dir={cluster.folder / 'cache'}", f"--namespace={self.app}"]
            for cluster in self.case.clusters
        )
        tar = ["copy", "--", "tar", "-C", "/data", "--numeric-owner"]
        with subprocess.Popen([*read, "exec", *tar, "--format=posix", "-Scf", "-", "."], stdout=subprocess.PIPE) as reader:
            subprocess.run([*write, "exec", "--stdin", *tar, "-Sxpf", "-"], stdin=reader.stdout, check=True)


def move_with_migrate(case, app):
    """Returns when each step or check has ended, with its name and how long it took."""
    with case.start(f"advance app {app} --to protected -y --events jsonl", stderr=subprocess.PIPE, stdout=subprocess.DEVNULL) as process:
        events = (json.loads(line) for line in process.stderr if line.startswith("{"))
        steps = [(time.time(), f"{event['name']} ({event['took']:.2f} s)") for event in events if event["event"] in ("step", "check")]
    assert process.returncode == 0
    return steps


def deploy(case, apps):
    case.source.kubectl("apply", "--filename=-", stdin="\n---\n".join(MANIFEST.replace("notes", app) for app in apps))
    case.site.set_addresses([f"{app}.home.arpa" for app in apps], case.source.machine.address)
    case.source.wait_for_workloads(*apps)


def test_requests_wait_little_longer_than_a_move_by_hand_is_down(case):
    rounds = [(f"by-hand-{n}", f"by-migrate-{n}") for n in range(1, ROUNDS + 1)]
    deploy(case, [automatic for _, automatic in rounds])
    case.init()
    deploy(case, [manual for manual, _ in rounds])  # they are not in the plan, so `migrate` prepares nothing for them
    by_hand, by_migrate = [], []
    for manual, automatic in rounds:
        operator = ByHand(case, manual)
        operator.prepare()
        with used(manual) as answers:
            operator.move()
        by_hand.append(downtime(answers))
        show(f"{manual}: down for {by_hand[-1]:.1f} s, {len(failed(answers))} of {len(answers)} requests failed")
        case.migrate(f"advance app {automatic} --to prepared -y")
        with used(automatic) as answers:
            steps = move_with_migrate(case, automatic)
        longest = max(answers, key=lambda answer: answer.ended - answer.sent)
        by_migrate.append(longest.ended - longest.sent)
        for ended, step in steps:
            if longest.sent - 2 <= ended <= longest.ended + 2:
                show(f"  {ended - longest.sent:5.2f}  {step}")
        show(f"{automatic}: longest wait {by_migrate[-1]:.1f} s, {len(failed(answers))} of {len(answers)} requests failed")
        assert failed(answers) == []
    wait, down = statistics.median(by_migrate), statistics.median(by_hand)
    show(f"{case.target.network}: longest wait with migrate {wait:.1f} s, downtime by hand {down:.1f} s: {wait / down:.2f} (limit {LIMIT})")
    assert wait / down <= LIMIT
