"""Apps as public bug reports describe them. Each is stopped before its downtime with the true cause, or moves and returns without a loss."""

import hashlib
import io
import json
import re
import tarfile
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path

from tests.e2e import programs
from tests.e2e.case import CASES
from tests.e2e.judge import announced_downtimes
from tests.e2e.judge.users import ask
from tests.e2e.shared_home import in_home
from tests.e2e.site.network import COMPUTER, run
from tests.e2e.site.waiting import wait_for


def refusal(case, app):
    """What `migrate` says when it refuses the move, before any downtime."""
    output = case.migrate(f"advance app {app} --to protected -y", status=3)
    assert not announced_downtimes(case.json("history")).get(app)
    assert "pm-placeholder" not in case.target.kubectl("get", "pods", "--all-namespaces")
    return output.partition("✖ PKM-")[2]


def move(case, app):
    assert "is not tried" not in case.migrate(f"advance app {app} --to protected -y")
    assert case.served_by(f"http://{app}.home.arpa/") == "cellar"


def come_back(case, app):
    case.migrate(f"rollback app {app} -y")
    assert case.served_by(f"http://{app}.home.arpa/") == "attic"
    assert case.faults() == []
    assert all("pm-placeholder" not in cluster.kubectl("get", "pods", "--all-namespaces") for cluster in case.clusters)


def automatic_rollback(case, app):
    """What `migrate` says when it has rolled the move back."""
    output = case.migrate(f"advance app {app} --to protected -y", status=6)
    assert case.served_by(f"http://{app}.home.arpa/") == "attic"
    return output.partition("✖ PKM-")[2]


def offer(cluster, resource, amount):
    """Gives the node a resource, as a device plugin does. The kubelet makes it allocatable."""
    node = f"/api/v1/nodes/{cluster.machine.name}"
    cluster.patch(f"{node}/status", {"status": {"capacity": {resource: amount}}})
    wait_for(resource, lambda: cluster.get(node)["status"]["allocatable"].get(resource) == amount)


def change_pods(cluster, app, **spec):
    cluster.kubectl("patch", f"--namespace={app}", "deployment", app, "--patch", json.dumps({"spec": {"template": {"spec": spec}}}))


def download(address, path, headers=None):
    with closing(HTTPConnection(address, timeout=60)) as connection:
        connection.request("GET", path, headers=headers or {})
        response = connection.getresponse()
        return response.headers, response.read()


def import_image(case, cluster, author):
    """Gives the node the image meter:1 with `ctr`. Each author makes it another image."""
    files = {"oci-layout": b'{"imageLayoutVersion": "1.0.0"}'}

    def read(path):
        return download(f"{COMPUTER}:5000", f"/v2/home/web/{path}")[1]

    def add(content):
        digest = hashlib.sha256(content).hexdigest()
        files[f"blobs/sha256/{digest}"] = content
        return {"digest": f"sha256:{digest}", "size": len(content)}

    image = json.loads(read("manifests/1"))
    for layer in image["layers"]:
        add(read(f"blobs/{layer['digest']}"))
    image["config"] |= add(json.dumps(json.loads(read(f"blobs/{image['config']['digest']}")) | {"author": author}).encode())
    name = {"mediaType": image["mediaType"], "annotations": {"io.containerd.image.name": "docker.io/library/meter:1"}}
    files["index.json"] = json.dumps({"schemaVersion": 2, "manifests": [add(json.dumps(image).encode()) | name]}).encode()
    with tarfile.open(case.home / "image.tar", "w") as archive:
        for path, content in files.items():
            entry = tarfile.TarInfo(path)
            entry.size = len(content)
            archive.addfile(entry, io.BytesIO(content))
    process = run("pgrep", "--full", f"^containerd --config {cluster.machine.folder}/").split()[0]
    socket = Path("/proc", process, "root", "run/containerd/containerd.sock")
    run("ctr", f"--address={socket}", "--namespace=k8s.io", "images", "import", "--no-unpack", case.home / "image.tar")


def upgrade(cluster, says):
    """Installs or upgrades the release links."""
    options = ("--install", "--create-namespace", "--namespace=links", "--wait", f"--kubeconfig={cluster.kubeconfig}", f"--set=says={says}")
    run(programs.find("helm"), "upgrade", "links", CASES / "links", *options)


def password_of_links(cluster):
    return cluster.get("/api/v1/namespaces/links/secrets/links-key")["data"]["key"]


def offer_a_gpu_on_k3s(case):
    offer(case.source, "gpu.intel.com/i915", "1")


def offer_three_seats(case):
    for cluster in case.clusters:
        offer(cluster, "home.arpa/seat", "3")


def import_the_owners_image(case):
    import_image(case, case.source, "owner")


def install_links(case):
    upgrade(case.source, "first")


@in_home("ordinary", offer_a_gpu_on_k3s, "device-resource.yaml")
def test_talos_refuses_before_the_downtime(case):
    assert re.search(r"target-can-run-the-pods: .* Deployment films: .* Insufficient gpu.intel.com/i915", refusal(case, "films"))

    offer(case.target, "gpu.intel.com/i915", "1")
    case.migrate("advance app films --to prepared -y")
    change_pods(case.target, "films", securityContext={"runAsNonRoot": True})
    assert "container web: CreateContainerConfigError: container has runAsNonRoot" in refusal(case, "films")
    change_pods(case.target, "films", securityContext=None)
    move(case, "films")
    come_back(case, "films")


@in_home("ordinary", offer_three_seats, "pair.yaml")
def test_placeholders_fit_together_and_displace_nobody(case):
    """The neighbour has the lowest priority, and one of the three seats that the app needs."""
    case.accept_losses("- app/pair:host-ports")
    case.target.kubectl("create", "namespace", "neighbour")
    case.target.kubectl("create", "priorityclass", "spare", "--value=-10")
    container = {"name": "web", "image": "ghcr.io/home/web:1", "resources": {"limits": {"home.arpa/seat": 1}}}
    neighbour = {"metadata": {"name": "web"}, "spec": {"priorityClassName": "spare", "containers": [container]}}
    wait_for("the neighbour", lambda: case.target.request("POST", "/api/v1/namespaces/neighbour/pods", neighbour).ok)
    assert "Insufficient home.arpa/seat" in refusal(case, "pair")
    assert "deletionTimestamp" not in case.target.get("/api/v1/namespaces/neighbour/pods/web")["metadata"]
    case.target.kubectl("delete", "--namespace=neighbour", "pod/web", "priorityclass/spare")

    case.migrate("advance app pair --to prepared -y")
    change_pods(case.target, "pair", securityContext={"sysctls": [{"name": "net.ipv4.ip_forward", "value": "1"}]})
    assert "SysctlForbidden" in refusal(case, "pair")
    change_pods(case.target, "pair", securityContext=None, volumes=[{"name": "card", "hostPath": {"path": "/dev/no-card", "type": "Directory"}}])
    assert "/dev/no-card is not a directory" in refusal(case, "pair")
    change_pods(case.target, "pair", volumes=None)
    move(case, "pair")
    come_back(case, "pair")


@in_home("ordinary", import_the_owners_image, "image-imported-by-hand.yaml")
def test_image_that_was_imported_by_hand(case):
    assert "is not from a registry, and Talos lacks it" in refusal(case, "meter")
    import_image(case, case.target, "somebody else")
    assert "Talos has a different image with that name" in refusal(case, "meter")
    import_image(case, case.target, "owner")
    move(case, "meter")
    come_back(case, "meter")


@in_home("ordinary", "init-waits-for-job.yaml")
def test_app_that_waits_for_a_job(case):
    output = refusal(case, "tickets")
    assert "awaited-jobs-are-on-target: Deployment tickets names Job tickets-schema" in output
    case.target.kubectl(*re.search(r"-n tickets create job .* -- true", output)[0].split())
    move(case, "tickets")
    come_back(case, "tickets")


@in_home("ordinary", "one-poller-only.yaml", users={"http://bot.home.arpa/": "bot"})
def test_bot_never_polls_from_both_clusters(case):
    move(case, "bot")
    come_back(case, "bot")
    assert json.loads(download(case.source.machine.address, "/", {"Host": "chat.home.arpa"})[1]) == {"overlap": "no", "polled": "yes"}


@in_home("ordinary", "middleware-chain-elsewhere.yaml")
def test_chain_of_middlewares_in_another_namespace(case):
    move(case, "books")
    assert download(case.target.machine.address, "/", {"Host": "books.home.arpa"})[0]["X-Frame-Options"] == "DENY"
    come_back(case, "books")


@in_home("ordinary", install_links)
def test_helm_upgrades_a_release_after_its_move(case):
    password = password_of_links(case.source)
    move(case, "links")
    assert case.faults() == []
    case.stop_users()  # the upgrade restarts the app, and changes its answer
    upgrade(case.target, "second")
    assert password_of_links(case.target) == password
    wait_for("the new answer", lambda: b"second" in download(case.target.machine.address, "/", {"Host": "links.home.arpa"})[1])
    upgrade(case.target, "first")
    case.start_users()
    come_back(case, "links")


@in_home("ordinary", "trusted-proxy-in-volume.yaml", "pod-network-in-allow-list.yaml")
def test_apps_that_name_the_pod_network_move_without_an_edit(case):
    for app in ("hearth", "torrents"):
        move(case, app)
    assert ask("GET", "http://torrents.home.arpa/call").content["called"] == "cellar"
    addresses = [cluster.get("/api/v1/namespaces/torrents/services/torrents")["spec"]["clusterIP"] for cluster in case.clusters]
    assert len(set(addresses)) == 1
    come_back(case, "hearth")


@in_home("ordinary", "notes.yaml")
def test_start_that_keeps_crashing_is_rolled_back_before_the_limit(case):
    case.migrate("advance app notes --to prepared -y")
    crash = [{"op": "add", "path": "/spec/template/spec/containers/0/command", "value": ["false"]}]
    case.target.kubectl("patch", "--namespace=notes", "deployment/notes", "--type=json", "--patch", json.dumps(crash))
    output = automatic_rollback(case, "notes")
    assert re.search(r"the app cannot start: .*ended with status 1", output)
    assert " logs pod/" not in output
    assert "BackOff" in case.target.kubectl(*re.search(r"-n notes events --for \S+", output)[0].split())
    assert case.faults() == []


@in_home("ordinary", "slow-to-end.yaml", settings={"world": {"outage": "90s"}})
def test_pod_that_ends_slowly(case):
    """With a hook, nothing shows beforehand that it needs its whole grace period. Then the automatic rollback waits for it."""
    assert re.search(r"stop-fits-the-limit: .* ignores SIGTERM, .* grace period of 2m", refusal(case, "world"))

    case.stop_users()
    change_pods(case.source, "world", containers=[{"name": "web", "lifecycle": {"preStop": {"exec": {"command": ["true"]}}}}])
    case.source.kubectl("delete", "--namespace=world", "pods", "--all", "--grace-period=1")
    case.start_users()
    assert "the grace period is over at" in automatic_rollback(case, "world")
    assert case.faults() == []
