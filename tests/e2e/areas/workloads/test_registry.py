"""Starts in a downtime while the registry does not answer, or has given a tag to another image."""

import time
from pathlib import Path

import pytest

from tests.e2e.case import CASES
from tests.e2e.site.network import run
from tests.e2e.site.waiting import wait_for

DIARY = "http://diary.home.arpa/"
MANIFEST = (CASES / "always-pulls.yaml").read_text()
WORKLOADS = ("deployments/diary", "statefulsets/diary-index", "daemonsets/diary-agent")
NAME = "diary"


def apply_as_helm_does(cluster, manifest):
    cluster.kubectl("apply", "--server-side", "--field-manager=owner", "--filename=-", stdin=manifest)


@pytest.fixture
def diary(case, request):
    """The digest that the app runs on K3s. No other image of the site has it."""
    digest = case.site.registry.move_tag(NAME, "latest", RELEASE=request.node.name)
    apply_as_helm_does(case.source, MANIFEST)
    case.start_users()
    case.init()
    case.migrate("advance app diary -y")
    return digest


def specs(cluster):
    return [cluster.get(f"/apis/apps/v1/namespaces/diary/{workload}")["spec"] for workload in WORKLOADS]


def policies(cluster):
    return {spec["template"]["spec"]["containers"][0]["imagePullPolicy"] for spec in specs(cluster)}


def pods(cluster):
    return [pod for pod in cluster.get("/api/v1/namespaces/diary/pods")["items"] if pod["metadata"]["name"].startswith("diary")]


def digests(cluster):
    statuses = (pod["status"].get("containerStatuses", [{}])[0] for pod in pods(cluster))
    return [status["imageID"].partition("@")[2] for status in statuses if status.get("name") == "web" and status["ready"]]


def assert_no_pod_is_replaced(cluster):
    """A Pod that a controller makes from the restored template has the policy Always."""
    time.sleep(5)  # no event shows that a controller does nothing; a slow one cannot fail the test
    assert [pod["spec"]["containers"][0]["imagePullPolicy"] for pod in pods(cluster)] == ["IfNotPresent"] * 4
    assert not any("deletionTimestamp" in pod["metadata"] for pod in pods(cluster))


def agreeing_after(action):
    def answer(_question):
        action()
        return "y"

    return answer


def delete_image(cluster, digest):
    """As the kubelet does with an unused image when its disk fills."""
    process = run("pgrep", "--full", f"^containerd --config {cluster.machine.folder}/").split()[0]
    socket = Path("/proc", process, "root", "run/containerd/containerd.sock")
    images = ("ctr", f"--address={socket}", "--namespace=k8s.io", "images")
    run(*images, "delete", *(line.split()[0] for line in run(*images, "list").splitlines() if digest in line))


def test_app_moves_and_returns_without_the_registry(case, diary):
    registry = case.site.registry
    before = specs(case.source)
    case.use_printed_roles(also="migrate try")
    case.migrate("advance app diary --to protected", answer=agreeing_after(registry.switch_off))
    assert case.served_by(DIARY) == "cellar"
    assert policies(case.target) == {"Always"}
    assert_no_pod_is_replaced(case.target)

    newer = registry.move_tag(NAME, "latest", NEWER="1")
    case.migrate("rollback app diary -y")
    assert specs(case.source) == before
    assert_no_pod_is_replaced(case.source)
    assert digests(case.source) == [diary]
    assert registry.unanswered == []
    assert case.faults() == []

    case.stop_users()
    registry.switch_on()
    case.source.kubectl("delete", "pod", "--namespace=diary", "--selector=app=diary")
    wait_for("a Pod with the owner's policy", lambda: digests(case.source) == [newer])
    apply_as_helm_does(case.source, MANIFEST.replace("registry.example/", "other.example/"))
    wait_for("the owner's update", lambda: [pod["spec"]["containers"][0]["image"][:5] for pod in pods(case.source)] == ["other"] * 4)


def test_failed_move_is_rolled_back_without_the_registry(case, diary):
    def break_the_start():
        case.site.registry.switch_off()
        failing = '{"spec": {"template": {"spec": {"containers": [{"name": "web", "command": ["false"]}]}}}}'
        case.target.kubectl("patch", "--namespace=diary", "deployment/diary", f"--patch={failing}")

    before = specs(case.source)
    case.migrate("advance app diary --to protected", status=6, answer=agreeing_after(break_the_start))
    assert case.served_by(DIARY) == "attic"
    assert specs(case.source) == before
    assert policies(case.target) == {"Always"}
    assert_no_pod_is_replaced(case.source)
    assert digests(case.source) == [diary]
    assert case.site.registry.unanswered == []
    assert case.faults() == []


def test_rollback_stops_nothing_until_k3s_has_the_image_that_ran(case, diary):
    registry = case.site.registry
    case.migrate("advance app diary --to protected -y")
    delete_image(case.source, diary)
    registry.move_tag(NAME, "latest", NEWER="1")
    registry.switch_off()
    refusal = case.migrate("rollback app diary -y", status=7)
    assert "K3s cannot pull an image of Deployment diary" in refusal
    assert case.served_by(DIARY) == "cellar"

    registry.switch_on()
    case.source.kubectl("--namespace=diary", "delete", "pod", refusal.partition(" delete pod ")[2].split()[0])
    case.migrate("rollback app diary -y")
    assert digests(case.source) == [diary]
    assert case.faults() == []


def test_rollback_starts_the_newer_build_that_the_owner_has_pulled_on_talos(case, diary):
    """The data can need that build."""
    case.migrate("advance app diary --to committed -y")
    case.stop_users()
    newer = case.site.registry.move_tag(NAME, "latest", NEWER="1")
    image = specs(case.source)[0]["template"]["spec"]["containers"][0]["image"]
    case.target.kubectl("set", "image", "--namespace=diary", "deployment/diary", f"web={image}")
    wait_for("the newer build on Talos", lambda: digests(case.target) == [newer])
    case.site.registry.move_tag(NAME, "latest", NEWER="2")
    case.migrate("rollback app diary -y")
    assert digests(case.source) == [newer]


def builds_of_notes(cluster):
    """The digest of each Pod of the app `notes`; "" for one that is not ready."""
    found = cluster.get("/api/v1/namespaces/notes/pods?labelSelector=app=notes")["items"]
    statuses = (pod["status"].get("containerStatuses", [{}])[0] for pod in found)
    return [status["imageID"].partition("@")[2] if status.get("ready") else "" for status in statuses]


def build_after_a_restart(cluster):
    cluster.kubectl("delete", "pod", "--namespace=notes", "--selector=app=notes")
    wait_for("a new Pod", lambda: any(builds_of_notes(cluster)))
    return builds_of_notes(cluster)[0]


def test_newer_build_outlasts_a_restart_a_second_move_and_the_owners_manifest(case):
    """Its policy is IfNotPresent. No other test uses its tag, which the nodes remember."""
    image = "registry.example/notes:rebuilt"
    manifest = (CASES / "notes.yaml").read_text().replace("registry.example/notes:1", image)
    case.site.registry.move_tag("notes", "rebuilt", BUILD="older")
    apply_as_helm_does(case.source, manifest)
    case.source.wait_for_workloads("notes")
    case.init()
    case.use_printed_roles()
    case.migrate("advance app notes --to committed -y")
    newer = case.site.registry.move_tag("notes", "rebuilt", BUILD="newer")
    case.target.kubectl("set", "image", "--namespace=notes", "deployment/notes", f"web={image}")
    wait_for("the newer build on Talos", lambda: builds_of_notes(case.target) == [newer])
    newest = case.site.registry.move_tag("notes", "rebuilt", BUILD="newest")

    assert "keeps its digest until you set another image" in case.migrate("rollback app notes", answer=lambda _: "y")
    assert build_after_a_restart(case.source) == newer

    case.migrate("advance app notes --to protected -y")
    assert builds_of_notes(case.target) == [newer]
    assert "newer build" not in case.migrate("rollback app notes -y")
    apply_as_helm_does(case.source, manifest)
    wait_for("the build that the tag names now", lambda: builds_of_notes(case.source) == [newest])


def test_dns_server_of_the_nodes_moves_and_returns(case):
    """The nodes ask at the address of K3s, so the registry has no name from each stop until the next start."""
    case.source.kubectl("apply", f"--filename={CASES / 'dns-pulls-through-itself.yaml'}")
    case.source.wait_for_workloads("dns")
    case.init()
    case.accept_losses("- app/dns:client-address")
    resolver = case.site.computer.folder / "resolv.conf"
    before = resolver.read_text()
    resolver.write_text(f"nameserver {case.source.machine.address}\n")
    try:
        case.migrate("advance app dns --to protected -y")
        assert case.target.get("/apis/apps/v1/namespaces/dns/deployments/dns")["status"]["readyReplicas"] == 1
        case.migrate("rollback app dns -y")
        wait_for("the name of the registry", lambda: run("getent", "hosts", "registry.home.arpa"))
    finally:
        resolver.write_text(before)
