"""Apps that Talos cannot run as they are. The test pastes the remedy that the screen shows, and then each moves and returns."""

import json
import os
import re
import signal
import subprocess
import textwrap

import pytest
import yaml

from tests.e2e.areas.volumes.test_copies import processes
from tests.e2e.areas.workloads.test_ordinary_apps import change_pods
from tests.e2e.judge.users import ask
from tests.e2e.shared_home import in_home
from tests.e2e.site.waiting import wait_for

SYSCTLS = ["net.ipv4.conf.all.src_valid_mark", "net.ipv4.ip_forward"]
UNCONFINED = {"seccompProfile": {"type": "Unconfined"}}
#: A command goes on after a backslash, and inside quotes.
COMMAND = re.compile(r"^ +(kubectl (?:'[^']*'|\\\n|[^'\n])+)", re.MULTILINE)
PATCH = re.compile(r"^( +)machine:\n(?:\1 .*\n)+", re.MULTILINE)
CLUSTER_PATCH = re.compile(r"^( +)cluster:\n(?:\1 .*\n)+", re.MULTILINE)


def screen(case, command, status=3):
    """What a command prints, with its lines as they are."""
    with case.start(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
        output = process.stdout.read()
    print(output)  # noqa: T201 - pytest shows it
    assert process.returncode == status
    return output


def paste_commands(case, output):
    commands = COMMAND.findall(output)
    assert commands
    subprocess.run(["bash", "-ec", "\n".join(commands)], env=case.environment, check=True)


def configure_kubelet(cluster, settings):
    """Does what Talos does with `machine.kubelet.extraConfig`. The node starts its kubelet again."""
    file = cluster.machine.folder / "node" / "kubelet.json"
    file.write_text(json.dumps(json.loads(file.read_text()) | settings))
    for process in processes("kubelet", str(file)):
        os.kill(int(process.name), signal.SIGTERM)

    def has_them():
        reply = cluster.request("GET", f"/api/v1/nodes/{cluster.machine.name}/proxy/configz")
        return reply.ok and all(reply.json()["kubeletconfig"].get(key) == value for key, value in settings.items())

    wait_for("the new settings of the kubelet", has_them)


def deploy_unconfined_shelf(case):
    case.apply("egress-by-ip-block.yaml")
    change_pods(case.source, "shelf", nodeSelector={"node-role.kubernetes.io/control-plane": "true"}, securityContext=UNCONFINED)


@in_home("ordinary", deploy_unconfined_shelf, users=False)
@pytest.mark.ends_home
@pytest.mark.usefixtures("enforced_policies")
def test_accepted_cut_is_real_and_no_trial_hides_it(case):
    """The app also selects the value that only K3s gives the label of a control plane, and turns seccomp off."""
    if not case.target.has_cilium:
        pytest.skip("it needs Cilium")
    assert case.accept_losses(screen(case, "preflight app shelf")) == ["app/shelf:policy-peers"]
    paste_commands(case, screen(case, "preflight app shelf"))
    case.source.wait_for_workloads("shelf")
    assert "migrate try" in case.migrate("advance app shelf --to prepared -y")  # for its other Deployment
    case.target.kubectl("label", "namespace", "shelf", "pod-security.kubernetes.io/enforce-")
    paste_commands(case, screen(case, "preflight app shelf"))
    assert "target-admits-the-pods" not in case.json("preflight app shelf")["blocked_by"]
    change_pods(case.target, "shelf", securityContext=None)  # the namespace of a trial does not allow it
    assert re.search("inconclusive.* would not reach CoreDNS", case.migrate("try app shelf -y", status=3))
    case.migrate("advance app shelf --to protected -y")
    assert case.served_by("http://shelf.home.arpa/") == "cellar"
    assert "called" not in ask("GET", "http://shelf.home.arpa/call?patience=5").content


def deploy_flows(case):
    """The Service keeps its port. With the wider range, those of later tests would get low ports by chance."""
    case.source.restart_api_server("--service-node-port-range=1024-32767")
    case.apply("node-port-below-the-range.yaml")
    case.source.restart_api_server()


@in_home("ordinary", deploy_flows, users=False)
def test_node_port_below_the_range_of_talos_moves_after_the_printed_patch(case, request):
    refusal = screen(case, "advance app flows --to protected -y", status=6)
    assert "No action is needed" not in " ".join(refusal.split())
    patch = yaml.safe_load(textwrap.dedent(CLUSTER_PATCH.search(refusal)[0]))

    request.addfinalizer(case.target.restart_api_server)
    case.target.restart_api_server(*(f"--{name}={value}" for name, value in patch["cluster"]["apiServer"]["extraArgs"].items()))
    case.migrate("advance app flows --to protected -y")

    assert case.served_by(f"http://{case.target.machine.address}:5678/") == "cellar"


@pytest.fixture
def nodes(case):
    """The node of K3s has what the apps ask for. That of Talos has none of it."""
    if not case.target.has_cilium:
        pytest.skip("it needs Cilium")
    case.source.kubectl("label", "node", "attic", "disk=large")
    configure_kubelet(case.source, {"allowedUnsafeSysctls": SYSCTLS})
    yield
    case.stop_users()
    for cluster in case.clusters:
        cluster.patch(f"/api/v1/nodes/{cluster.machine.name}", {"metadata": {"labels": {"disk": None}}, "spec": {"taints": None}})
        configure_kubelet(cluster, {"allowedUnsafeSysctls": None})


def findings(case):
    checks = ("node-selectors-match", "target-allows-the-sysctls", "target-enforces-policies")
    results = (result for result in case.json("preflight")["checks"] if result["check"] in checks)
    return {(result["subject"], result["check"], result["verdict"]) for result in results if result["verdict"] not in ("ok", "skip")}


def prepare_films(case):
    refusal = screen(case, "advance app films -y")
    assert "node-names" not in refusal
    paste_commands(case, refusal)
    case.migrate("advance app films --to prepared -y")


def prepare_shelf(case):
    """Talos has a stand-in of it by now, with a copy of the policy."""
    refusal = screen(case, "advance app shelf -y")
    assert "Deployment shelf would not reach CoreDNS" in " ".join(refusal.split())
    assert "policyCIDRMatchMode" not in refusal
    paste_commands(case, refusal)
    case.migrate("advance app shelf --to prepared -y")


def prepare_tunnel(case):
    """With the printed roles, `migrate` cannot ask the kubelet. The placeholder then leads to the same patch."""
    patch = textwrap.dedent(PATCH.search(screen(case, "preflight app tunnel"))[0])
    as_administrator = dict(case.environment)
    case.use_printed_roles()
    refusal = screen(case, "advance app tunnel --to prepared -y")
    assert "SysctlForbidden" in refusal
    assert textwrap.dedent(PATCH.search(refusal)[0]) == patch
    configure_kubelet(case.target, yaml.safe_load(patch)["machine"]["kubelet"]["extraConfig"])
    case.environment = as_administrator
    assert "migrate try" not in case.migrate("advance app tunnel --to prepared -y")


@pytest.mark.usefixtures("enforced_policies", "nodes")
def test_each_refused_app_moves_after_its_remedy(case):
    case.deploy("egress-by-ip-block.yaml", "pinned-to-a-node.yaml", "ingress-by-ip-block.yaml", "unsafe-sysctl.yaml")
    case.init()
    assert findings(case) == {
        ("app/films", "node-selectors-match", "block"),
        ("app/films", "target-enforces-policies", "block"),
        ("app/shelf", "target-enforces-policies", "block"),
        ("app/tunnel", "target-allows-the-sysctls", "block"),
    }
    prepare_films(case)
    prepare_shelf(case)
    prepare_tunnel(case)
    assert findings(case) == set()
    case.target.kubectl("taint", "node", "cellar", "home.arpa/reserved=yes:NoSchedule")
    paste_commands(case, screen(case, "advance app films -y"))
    assert case.downtimes() == []

    for app in ("films", "shelf", "tunnel"):
        case.migrate(f"advance app {app} --to protected -y")
        case.migrate(f"advance app {app} -y --confirm home")
        assert case.reports.apps()[app]["state"] == "committed"
        assert case.served_by(f"http://{app}.home.arpa/") == "cellar"
    assert ask("GET", "http://shelf.home.arpa/call").content["called"] == "cellar"
    for app in ("tunnel", "shelf", "films"):
        case.migrate(f"rollback app {app} -y --confirm home")
        assert case.served_by(f"http://{app}.home.arpa/") == "attic"
    assert ask("GET", "http://shelf.home.arpa/call").content["called"] == "attic"
    assert case.faults() == []
