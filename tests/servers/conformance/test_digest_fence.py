"""On a real API server, a workload whose annotation says that Git has its digest cannot get the bare tag."""

import json
import subprocess
import time
from contextlib import closing

import pytest

from portkey_migrate.apps.gitops.pins.digest_fence import fence_digests
from portkey_migrate.apps.gitops.pins.in_git import DIGESTS_IN_GIT
from portkey_migrate.core.model import Member
from portkey_migrate.systems.kube.api import Kube
from portkey_migrate.systems.local.real import RealClock, RealTransport
from portkey_migrate.systems.settings import KubeContext
from tests.e2e.programs import find
from tests.servers.conformance.test_host_path_fence import workload
from tests.support.inventories import inventory_with
from tests.support.two_clusters import TwoClusters

TAG = "wiki:1"
PIN = f"{TAG}@sha256:{'1' * 64}"


def fence(kube, member):
    inventory = inventory_with(member, name="wiki")
    two = TwoClusters([], [])
    two.systems = {"target": kube}
    context = two.context(inventory)
    for step in fence_digests(inventory, [member]):
        observed = context.get(step.ref(context))
        change = step.first_change(observed, context)
        kube.send(change, observed, step.name)
        for _ in range(300):
            if step.verify(change, context.refresh()).passes:
                break
            time.sleep(0.1)  # the API server loads a new policy in the background, and no event says when
        else:
            pytest.fail(f"{step.name} has no effect")


@pytest.mark.parametrize("kind", ["Deployment", "CronJob"])
def test_only_the_bare_tag_is_refused_and_only_with_the_annotation(cluster_without_controllers, kind):
    cluster = cluster_without_controllers
    namespace = f"pinned-{kind.lower()}"

    def kubectl(*words, stdin=""):
        command = [find("kubectl"), f"--kubeconfig={cluster.kubeconfig}", f"--namespace={namespace}", *words]
        result = subprocess.run(command, input=stdin, capture_output=True, text=True, check=False)
        return result.stderr if result.returncode else ""

    def apply(image, *options):
        return kubectl("apply", "--server-side", "-f", "-", *options, stdin=json.dumps(workload(None, kind, image=image)))

    assert kubectl("create", "namespace", namespace) + apply(PIN) + kubectl("annotate", kind, "wiki", f"{DIGESTS_IN_GIT}=true") == ""
    with closing(Kube("target", KubeContext(str(cluster.kubeconfig), cluster.name), RealTransport(), RealClock())) as kube:
        fence(kube, Member(kind, "wiki", 1, namespace, tagged_images=(TAG,)))

    refusal = apply(TAG, "--dry-run=server")
    assert "(Forbidden)" in refusal
    assert f"Git lacks the digest that {kind} wiki runs for {TAG}" in refusal
    assert apply("wiki:2") + apply(PIN) == ""
    assert kubectl("annotate", kind, "wiki", f"{DIGESTS_IN_GIT}-") + apply(TAG) == ""
