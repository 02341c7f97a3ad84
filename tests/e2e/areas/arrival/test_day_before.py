"""Before everything moves at once, K3s shows what Talos would refuse or lack. Talos itself does not run here."""

import json
import re
import shlex
import shutil
from pathlib import Path

import pytest

from tests.e2e.areas.evenings import test_all_at_once
from tests.e2e.areas.workloads.test_ordinary_apps import download, import_image
from tests.e2e.judge.users import ask
from tests.e2e.site.network import COMPUTER, run
from tests.e2e.site.waiting import wait_for

home = test_all_at_once.home

REGISTRY = f"{COMPUTER}:5001"
PASSWORD = "not-a-real-password"
HTPASSWD = "owner:$2y$05$abcdefghijklmnopqrstuudLYPY/O3Omal5/C.k5.n2dNOG5VmjFK\n"


@pytest.fixture
def repositories(home, machine, site, tmp_path):
    """Starts a real registry that demands a login, and returns the folder with its repositories."""
    (tmp_path / "htpasswd").write_text(HTPASSWD)
    settings = {
        "version": "0.1",
        "storage": {"filesystem": {"rootdirectory": str(tmp_path / "registry")}},
        "http": {"addr": REGISTRY},
        "auth": {"htpasswd": {"realm": "home", "path": str(tmp_path / "htpasswd")}},
    }
    (tmp_path / "registry.json").write_text(json.dumps(settings))
    site.computer.start("own-registry", ["docker-registry", "serve", tmp_path / "registry.json"])
    hosts = machine.folder / "node/registries" / REGISTRY / "hosts.toml"
    hosts.parent.mkdir()
    hosts.write_text(f'server = "http://{REGISTRY}"\n[host."http://{REGISTRY}"]\n')
    wait_for("the registry", lambda: download(REGISTRY, "/"))
    yield tmp_path / "registry/docker/registry/v2/repositories"
    site.computer.stop("own-registry")


def refusal(home, command):
    return home.do(command, status=3)


def push_as_printed(home, printed):
    """`k3s ctr` is ctr with the socket and the namespace of the kubelet."""
    process = run("pgrep", "--full", f"^containerd --config {home.source.machine.folder}/").split()[0]
    socket = Path("/proc", process, "root", "run/containerd/containerd.sock")
    for command in dict.fromkeys(re.findall(r"k3s ctr (images .*? REGISTRY/\S+)", printed)):
        words = command.replace("REGISTRY", REGISTRY).replace("USER", f"owner:{PASSWORD} --plain-http").split()
        run("ctr", f"--address={socket}", "--namespace=k8s.io", *words)


def wait_for_the_new_pod(k3s):
    """Traefik answers with 503 for a moment after the rollout has ended."""
    k3s.kubectl("rollout", "status", "--namespace=meter", "deployment/meter")
    wait_for("an answer of the new Pod", lambda: ask("GET", "http://meter.home.arpa/healthz").status == 200)


def use_the_pushed_image(k3s):
    login = f"--docker-server={REGISTRY}", "--docker-username=owner", f"--docker-password={PASSWORD}"
    k3s.kubectl("create", "secret", "docker-registry", "login", "--namespace=meter", *login)
    pods = {"imagePullSecrets": [{"name": "login"}], "containers": [{"name": "web", "image": f"{REGISTRY}/meter:1", "imagePullPolicy": "Always"}]}
    k3s.kubectl("patch", "--namespace=meter", "deployment/meter", f"--patch={json.dumps({'spec': {'template': {'spec': pods}}})}")
    wait_for_the_new_pod(k3s)


def test_each_refusal_ends_with_its_remedy(home, repositories):
    k3s = home.source
    import_image(home, k3s, "owner")
    home.deploy("image-imported-by-hand.yaml", "day-before.yaml")
    home.stop_users()
    home.write_plan("--strategy all-at-once")
    home.edit("migration.yaml", {"all-at-once": {"exports": f"rest:http://{test_all_at_once.REST_SERVER}/home"}})
    home.edit("migration.yaml", {"target": {"pods": "10.44.0.0/16", "services": "10.45.0.0/16"}})  # as earlier releases have proposed
    home.do("advance --once")
    # The API server accepts this change of an Ingress, but no new Ingress with two classes.
    k3s.kubectl("patch", "--namespace=meter", "ingress/meter", '--patch={"spec": {"ingressClassName": "traefik"}}')
    k3s.kubectl("annotate", "--namespace=meter", "ingress/meter", "kubernetes.io/ingress.class=nginx")
    proxies = k3s.volume_folder("meter", "meter") / "proxies"
    proxies.write_text("10.42.0.0/16")

    printed = refusal(home, "preflight")
    assert re.search(r"app-trusts-the-new-proxies.* /data/proxies .* add 10.44.0.0/16", printed)
    proxies.write_text("10.42.0.0/16 10.44.0.0/16")
    assert re.search(r"talos-kernel-suffices.* CronJob tunnel .* SYS_MODULE", printed)
    assert re.search(r"copies-are-valid.* Ingress/meter/meter: .*ingressClassName", printed)
    assert re.search(r"images-outlive-k3s.* takes meter:1 from the disk of a K3s", printed)
    removal = [{"op": "remove", "path": "/spec/jobTemplate/spec/template/spec/containers/0/securityContext/capabilities"}]
    k3s.kubectl("patch", "--namespace=tunnel", "cronjob/tunnel", "--type=json", f"--patch={json.dumps(removal)}")
    k3s.kubectl("annotate", "--namespace=meter", "ingress/meter", "kubernetes.io/ingress.class-")
    push_as_printed(home, printed)
    use_the_pushed_image(k3s)

    printed = refusal(home, "advance app tunnel")
    assert re.search(r"pods-pass-pod-security.* violates PodSecurity .*spc_t", printed)
    run(*shlex.split(re.findall(r"kubectl .*?enforce=privileged", printed)[0]), env=home.environment)
    home.use_printed_roles(sides=["source"])
    home.do("advance app tunnel")

    shutil.rmtree(repositories / "meter")  # the node still has the image, and the app runs
    printed = refusal(home, "advance app meter")
    assert re.search(r"registries-have-the-images: .*Deployment meter.* not found", printed)
    push_as_printed(home, printed.replace("REGISTRY/meter:1", "REGISTRY/meter:2"))
    k3s.kubectl("set", "image", "--namespace=meter", "deployment/meter", f"web={REGISTRY}/meter:2")
    wait_for_the_new_pod(k3s)
    home.do("advance app meter")

    verdicts = {result["check"]: result["verdict"] for result in home.json("preflight task begin-downtime")["checks"]}
    assert {verdicts[check] for check in ("talos-kernel-suffices", "copies-are-valid", "images-outlive-k3s", "pods-pass-pod-security")} == {"ok"}
    k3s.kubectl("set", "image", "--namespace=tunnel", "cronjob/tunnel", "main=meter.home.arpa/tunnel:1")
    assert "from app/meter, which does not start before it" in refusal(home, "advance task begin-downtime")
    proxies.write_text("10.42.0.0/16")
    assert "meter (the trusted proxies in /data/proxies" in refusal(home, "advance task begin-downtime")
    assert home.downtimes() == []

    for app in ("tunnel", "meter"):
        home.do(f"rollback app {app} --to planned")
    wait_for("the end of all that was tried", lambda: not re.search("pm-placeholder|pm-pod-security", k3s.kubectl("get", "namespaces,pods", "-A")))
