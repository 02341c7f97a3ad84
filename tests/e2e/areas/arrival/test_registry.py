"""Starts in a downtime while the registry does not answer, or has given a tag to another image."""

import time
from functools import partial
from pathlib import Path

from tests.e2e.case import CASES
from tests.e2e.shared_home import Renamed, in_home
from tests.e2e.site.network import run
from tests.e2e.site.waiting import wait_for

REBUILT_IMAGE = "registry.example/notes:rebuilt"
REBUILT_MANIFEST = (CASES / "notes.yaml").read_text().replace("registry.example/notes:1", REBUILT_IMAGE)


def apply_as_helm_does(cluster, manifest):
    cluster.kubectl("apply", "--server-side", "--field-manager=owner", "--filename=-", stdin=manifest)


def manifest_of(app):
    return (CASES / "always-pulls.yaml").read_text().replace("diary", app)


def publish(case, app, tag):
    """Gives the tag a build that no other app has, and returns its digest. A test repeats it, because the registry is reset between tests."""
    return case.site.registry.move_tag(app, tag, to="web", RELEASE=app)


def deploy(case, app):
    publish(case, app, "latest")
    apply_as_helm_does(case.source, manifest_of(app))


def prepare(case, app):
    """Returns the digest that the app runs on K3s."""
    digest = publish(case, app, "latest")
    assert digests(case.source, app) == [digest]
    case.migrate(f"advance app {app} -y")
    return digest


def specs(cluster, app):
    workloads = (f"deployments/{app}", f"statefulsets/{app}-index", f"daemonsets/{app}-agent")
    return [cluster.get(f"/apis/apps/v1/namespaces/{app}/{workload}")["spec"] for workload in workloads]


def policies(cluster, app):
    return {spec["template"]["spec"]["containers"][0]["imagePullPolicy"] for spec in specs(cluster, app)}


def pods(cluster, app):
    return [pod for pod in cluster.get(f"/api/v1/namespaces/{app}/pods")["items"] if pod["metadata"]["name"].startswith(app)]


def digests(cluster, app):
    statuses = (pod["status"].get("containerStatuses", [{}])[0] for pod in pods(cluster, app))
    return [status["imageID"].partition("@")[2] for status in statuses if status.get("name") == "web" and status["ready"]]


def assert_no_pod_is_replaced(cluster, app):
    """A Pod that a controller makes from the restored template has the policy Always."""
    time.sleep(5)  # no event shows that a controller does nothing; a slow one cannot fail the test
    assert [pod["spec"]["containers"][0]["imagePullPolicy"] for pod in pods(cluster, app)] == ["IfNotPresent"] * 4
    assert not any("deletionTimestamp" in pod["metadata"] for pod in pods(cluster, app))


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


@in_home("images", partial(deploy, app="diary"))
def test_app_moves_and_returns_without_the_registry(case):
    app = "diary"
    digest = prepare(case, app)
    registry = case.site.registry
    before = specs(case.source, app)
    case.use_printed_roles()
    case.migrate(f"advance app {app} --to protected", answer=agreeing_after(registry.switch_off))
    assert case.served_by(f"http://{app}.home.arpa/") == "cellar"
    assert policies(case.target, app) == {"Always"}
    assert_no_pod_is_replaced(case.target, app)

    newer = registry.move_tag(app, "latest", NEWER="1")
    case.migrate(f"rollback app {app} -y")
    assert specs(case.source, app) == before
    assert_no_pod_is_replaced(case.source, app)
    assert digests(case.source, app) == [digest]
    assert registry.unanswered == []
    assert case.faults() == []

    case.stop_users()
    registry.switch_on()
    case.source.kubectl("delete", "pod", f"--namespace={app}", f"--selector=app={app}")
    wait_for("a Pod with the owner's policy", lambda: digests(case.source, app) == [newer])
    apply_as_helm_does(case.source, manifest_of(app).replace("registry.example/", "other.example/"))
    wait_for("the owner's update", lambda: [pod["spec"]["containers"][0]["image"][:5] for pod in pods(case.source, app)] == ["other"] * 4)


@in_home("images", partial(deploy, app="logbook"))
def test_failed_move_is_rolled_back_without_the_registry(case):
    app = "logbook"
    digest = prepare(case, app)

    def break_the_start():
        case.site.registry.switch_off()
        failing = '{"spec": {"template": {"spec": {"containers": [{"name": "web", "command": ["false"]}]}}}}'
        case.target.kubectl("patch", f"--namespace={app}", f"deployment/{app}", f"--patch={failing}")

    before = specs(case.source, app)
    case.migrate(f"advance app {app} --to protected", status=6, answer=agreeing_after(break_the_start))
    assert case.served_by(f"http://{app}.home.arpa/") == "attic"
    assert specs(case.source, app) == before
    assert policies(case.target, app) == {"Always"}
    assert_no_pod_is_replaced(case.source, app)
    assert digests(case.source, app) == [digest]
    assert case.site.registry.unanswered == []
    assert case.faults() == []


@in_home("images", partial(deploy, app="almanac"))
def test_rollback_stops_nothing_until_k3s_has_the_image_that_ran(case):
    app = "almanac"
    digest = prepare(case, app)
    registry = case.site.registry
    case.migrate(f"advance app {app} --to protected -y")
    delete_image(case.source, digest)
    registry.move_tag(app, "latest", NEWER="1")
    registry.switch_off()
    refusal = case.migrate(f"rollback app {app} -y", status=7)
    assert f"K3s cannot pull an image of Deployment {app}" in refusal
    assert case.served_by(f"http://{app}.home.arpa/") == "cellar"

    registry.switch_on()
    case.source.kubectl(f"--namespace={app}", "delete", "pod", refusal.partition(" delete pod ")[2].split()[0])
    case.migrate(f"rollback app {app} -y")
    assert digests(case.source, app) == [digest]
    assert case.faults() == []


@in_home("images", partial(deploy, app="ledger"))
def test_rollback_starts_the_newer_build_that_the_owner_has_pulled_on_talos(case):
    """The data can need that build."""
    app = "ledger"
    prepare(case, app)
    case.migrate(f"advance app {app} --to committed -y")
    case.stop_users()
    newer = case.site.registry.move_tag(app, "latest", NEWER="1")
    image = specs(case.source, app)[0]["template"]["spec"]["containers"][0]["image"]
    case.target.kubectl("set", "image", f"--namespace={app}", f"deployment/{app}", f"web={image}")
    wait_for("the newer build on Talos", lambda: digests(case.target, app) == [newer])
    case.site.registry.move_tag(app, "latest", NEWER="2")
    case.migrate(f"rollback app {app} -y")
    assert digests(case.source, app) == [newer]


def deploy_switched_off(case):
    Renamed("notes", "world")(case)
    case.source.wait_for_workloads("world")
    case.source.kubectl("scale", "--namespace=world", "deployment/world", "--replicas=0")
    wait_for("the end of its Pod", lambda: not pods(case.source, "world"))


@in_home("images", deploy_switched_off, users=False)
def test_app_that_has_started_only_on_talos_is_not_said_to_have_a_newer_build(case):
    case.migrate("advance app world --to protected -y")
    case.target.kubectl("scale", "--namespace=world", "deployment/world", "--replicas=1")
    wait_for("the app on Talos", lambda: digests(case.target, "world"))

    said = case.migrate("rollback app world", answer=lambda _: "y")

    assert "newer image" not in said
    assert "older image" not in said
    assert case.reports.apps()["world"]["state"] == "prepared"


def builds_of_notes(cluster):
    """The digest of each Pod of the app `notes`; "" for one that is not ready."""
    found = cluster.get("/api/v1/namespaces/notes/pods?labelSelector=app=notes")["items"]
    statuses = (pod["status"].get("containerStatuses", [{}])[0] for pod in found)
    return [status["imageID"].partition("@")[2] if status.get("ready") else "" for status in statuses]


def build_after_a_restart(cluster):
    cluster.kubectl("delete", "pod", "--namespace=notes", "--selector=app=notes")
    wait_for("a new Pod", lambda: any(builds_of_notes(cluster)))
    return builds_of_notes(cluster)[0]


def deploy_notes(case):
    publish(case, "notes", "rebuilt")
    apply_as_helm_does(case.source, REBUILT_MANIFEST)


@in_home("images", deploy_notes, users=False)
def test_newer_build_outlasts_a_restart_a_second_move_and_the_owners_manifest(case):
    """Its policy is IfNotPresent. No other test uses its tag, which the nodes remember."""
    publish(case, "notes", "rebuilt")
    case.use_printed_roles()
    case.migrate("advance app notes --to committed -y")
    newer = case.site.registry.move_tag("notes", "rebuilt", BUILD="newer")
    case.target.kubectl("set", "image", "--namespace=notes", "deployment/notes", f"web={REBUILT_IMAGE}")
    wait_for("the newer build on Talos", lambda: builds_of_notes(case.target) == [newer])
    newest = case.site.registry.move_tag("notes", "rebuilt", BUILD="newest")

    assert "keeps its digest until you set another image" in case.migrate("rollback app notes", answer=lambda _: "y")
    assert build_after_a_restart(case.source) == newer

    case.migrate("advance app notes --to protected -y")
    assert builds_of_notes(case.target) == [newer]
    assert "newer image" not in case.migrate("rollback app notes -y")
    apply_as_helm_does(case.source, REBUILT_MANIFEST)
    wait_for("the build that the tag names now", lambda: builds_of_notes(case.source) == [newest])


@in_home("images", "dns-pulls-through-itself.yaml", users=False)
def test_dns_server_of_the_nodes_moves_and_returns(case):
    """The nodes ask at the address of K3s, so the registry has no name from each stop until the next start."""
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
