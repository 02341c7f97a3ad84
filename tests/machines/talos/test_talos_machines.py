"""The secrets of the new cluster, the configurations of its machines, and its etcd, through `talosctl`."""

import stat
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from portkey_migrate.core.errors import Blocked, NoReply, SendRefused, Unreachable, Usage
from portkey_migrate.core.model import Change, Observation, Ref, value_at
from portkey_migrate.core.ports import CommandResult
from portkey_migrate.machines.talos.steps import ApplyConfig, Bootstrap, FetchKubeconfig, LeaveEtcd, MakeSecrets, TalosEtcdSnapshot
from portkey_migrate.systems.talos import talosctl
from portkey_migrate.systems.talos.configuration import Setup
from tests.machines.talos.conftest import Home
from tests.machines.talos.fake_api import Api

SECRETS = Ref("talos", "Secrets", "", "portkey")


def documents(text: str) -> dict[str, dict[str, object]]:
    """The YAML documents of a machine configuration by kind. The patch of the first one is a document of its own here."""
    return {str(one.get("kind", "patch" if "cluster" in one else "machine")): one for one in yaml.safe_load_all(text) if one}


def test_secrets_are_private_and_made_once(home: Home) -> None:
    assert home.run(MakeSecrets())
    file = home.credentials / "secrets.yaml"
    before = file.read_text()
    assert stat.S_IMODE(file.stat().st_mode) == 0o600
    assert stat.S_IMODE(home.credentials.stat().st_mode) == 0o700
    assert not home.run(MakeSecrets())
    assert (file.read_text(), [path.name for path in home.credentials.iterdir()]) == (before, ["secrets.yaml"])


def test_existing_secrets_are_never_replaced(home: Home) -> None:
    """Another command has made them after this one has looked. The engine then looks again."""
    home.run(MakeSecrets())
    before = (home.credentials / "secrets.yaml").read_text()
    with pytest.raises(Exception, match="exists") as caught:
        home.new_talos().send(Change(SECRETS, None, {"exists": True}), Observation(None), "1")
    assert type(caught.value).__name__ == "Conflict"
    assert (home.credentials / "secrets.yaml").read_text() == before


def test_secrets_that_others_can_read_are_refused(home: Home) -> None:
    home.run(MakeSecrets())
    (home.credentials / "secrets.yaml").chmod(0o640)
    with pytest.raises(Usage, match="other users of this computer can read it"):
        home.new_talos().read(SECRETS)


def test_no_secret_is_an_argument(home: Home) -> None:
    home.install("metal2")
    home.run(Bootstrap())
    home.run(FetchKubeconfig())
    words = " ".join(word for argv in home.talosctl.argv for word in argv)
    assert "apply-config" in words
    assert "canary" not in words


def test_other_version_of_talosctl_is_refused(home: Home) -> None:
    """The error contains the command that shows it."""
    home.talosctl.version = "v1.14.0"
    with pytest.raises(Blocked, match=r"talosctl is v1\.14\.0, and the plan's nodes have Talos v1\.12\.3") as caught:
        home.run(MakeSecrets())
    assert caught.value.hints[0].command.startswith("curl -fLo talosctl https://github.com/siderolabs/talos/releases/download/v1.12.3/")
    assert not home.credentials.exists()


def test_missing_talosctl_is_a_usage_error(home: Home) -> None:
    home.systems["talos"]._run = lambda *_: CommandResult(127, "", "talosctl: not found")
    with pytest.raises(Usage, match="talosctl is not installed"):
        home.run(MakeSecrets())


def test_configuration_of_a_control_plane(home: Home) -> None:
    home.install("metal2")
    made = documents(home.machine("metal2").configuration)
    assert made["machine"]["machine"] == {"type": "controlplane", "install": {"disk": "/dev/sda"}}
    assert made["patch"]["cluster"] == {
        "network": {"cni": {"name": "none"}, "podSubnets": ["10.44.0.0/16"], "serviceSubnets": ["10.43.0.0/16"]},
        "proxy": {"disabled": True},
        "allowSchedulingOnControlPlanes": True,
        "etcd": {"advertisedSubnets": ["192.168.0.12/32"]},
        "apiServer": {"certSANs": ["192.168.0.99", "192.168.0.12"]},
    }
    assert (made["HostnameConfig"]["hostname"], made["HostnameConfig"]["auto"]) == ("metal2", "off")
    assert made["LinkAliasConfig"]["selector"] == {
        "match": 'mac(link.permanent_addr) == "bc:24:11:00:00:02" || mac(link.hardware_addr) == "bc:24:11:00:00:02"'
    }
    assert made["LinkConfig"]["addresses"] == [{"address": "192.168.0.12/24"}]
    assert made["LinkConfig"]["routes"] == [{"gateway": "192.168.0.1"}]
    assert made["ResolverConfig"]["nameservers"] == [{"address": "192.168.0.1"}]
    assert made["Layer2VIPConfig"]["name"] == "192.168.0.99"
    (argv,) = [argv for argv in home.talosctl.argv if "--install-image" in argv]
    assert argv[argv.index("--install-image") + 1] == "factory.talos.dev/nocloud-installer/abc:v1.12.3"
    assert argv[argv.index("--kubernetes-version") + 1] == "v1.35.0"


@pytest.mark.parametrize(
    ("name", "patch", "kubelet", "etcd"),
    [
        ("metal2", "{}", ["192.168.0.12/32"], ["192.168.0.12/32"]),
        ("metal3", "{}", ["192.168.0.14/32"], None),
        ("metal3", "cluster: {network: {serviceSubnets: [10.43.0.0/16, 'fd00::/112']}}", ["192.168.0.14/32", "::/0"], None),
        ("metal2", "machine: {kubelet: {nodeIP: {validSubnets: [10.0.0.0/24]}}}", None, None),
        ("metal2", "machine: {kubelet: {extraArgs: {node-ip: 10.0.0.12}}}", None, None),
        ("metal2", "cluster: {etcd: {advertisedSubnets: [10.0.0.0/24]}}", None, None),
        ("metal2", "cluster: {etcd: {listenSubnets: [10.0.0.0/24]}}", None, None),
    ],
)
def test_kubelet_and_etcd_get_the_planned_address_unless_a_patch_chooses_one(home, name, patch, kubelet, etcd):
    (home.folder / "patch.yaml").write_text(patch)
    setup = Setup.of(home.plan.nodes[name], home.plan, address=f"{home.addresses[name]}/24", mac="", disk="")
    made = documents(replace(setup, patches=(str(home.folder / "patch.yaml"),)).patch())["patch"]
    assert (value_at(made, "machine.kubelet.nodeIP.validSubnets"), value_at(made, "cluster.etcd.advertisedSubnets")) == (kubelet, etcd)


def test_worker_does_not_claim_the_virtual_address(home: Home) -> None:
    home.install("metal3")
    made = documents(home.machine("metal3").configuration)
    assert "Layer2VIPConfig" not in made
    assert "allowSchedulingOnControlPlanes" not in str(made["patch"])
    assert home.machine("metal3").role == "worker"


def test_patches_of_the_operator_come_last(home: Home) -> None:
    (home.folder / "all.yaml").write_text("machine: {sysctls: {a: b}}\n")
    node = home.plan.nodes["metal2"]
    home.plan.nodes["metal2"] = replace(node, machine=replace(node.machine, patches=("all.yaml",)))  # type: ignore[index] # a dict in this test
    home.install("metal2")
    assert [*yaml.safe_load_all(home.machine("metal2").configuration)][-1] == {"machine": {"sysctls": {"a": "b"}}}


def test_own_configuration_is_applied_as_it_is(home: Home) -> None:
    text = "machine: {type: controlplane}\n---\nkind: HostnameConfig\nhostname: metal2\n"
    (home.folder / "own.yaml").write_text(text)
    home.plan.nodes["metal2"] = replace(home.plan.nodes["metal2"], config="own.yaml")  # type: ignore[index] # a dict in this test
    home.install("metal2")
    assert home.machine("metal2").configuration == text


def test_recorded_setup_has_no_secret(home: Home) -> None:
    """The step is stored in the journal."""
    home.run(MakeSecrets())
    setup = ApplyConfig("metal2").sent_only(home.context("metal2"))
    assert setup["setup"]["disk"] == "/dev/sda"
    assert "canary" not in str(setup)


def test_machine_is_configured_once(home: Home) -> None:
    """While it installs Talos it does not answer, which is neither the old nor the new state."""
    home.run(MakeSecrets())
    assert home.run(ApplyConfig("metal2"), "metal2")
    with pytest.raises(Unreachable, match=r"metal2 \(192.168.0.12\) does not answer"):
        home.context("metal2").get(Ref("talos", "Machine", "192.168.0.12", "metal2"))
    home.machine("metal2").silent = 0
    assert not home.run(ApplyConfig("metal2"), "metal2")


def test_etcd_is_bootstrapped_once(home: Home) -> None:
    """The first control plane has just started, and refuses the first requests. A repeated task finds its data, also if the plan's order changed."""
    home.install("metal2")
    assert home.run(Bootstrap())
    home.install("metal1")
    assert not home.run(Bootstrap())
    assert [home.machine(name).has_data for name in ("metal1", "metal2")] == [False, True]
    assert sum("bootstrap" in argv for argv in home.talosctl.argv) == 3


def test_bootstrap_needs_an_installed_control_plane(home: Home) -> None:
    home.install("metal3")
    with pytest.raises(Blocked, match="Talos is not installed on any control plane yet") as caught:
        home.run(Bootstrap())
    assert caught.value.hint == "migrate advance"


def test_kubeconfig_gets_a_file_of_its_own(home: Home) -> None:
    home.install("metal2")
    home.run(Bootstrap())
    assert home.run(FetchKubeconfig())
    file = home.credentials / "kubeconfig"
    assert (file.read_text(), stat.S_IMODE(file.stat().st_mode)) == (home.talosctl.kubeconfig, 0o600)


def test_control_plane_leaves_etcd_unless_it_is_the_last_member(home: Home) -> None:
    home.install("metal1", "metal2")
    home.machine("metal1").has_data = home.machine("metal2").has_data = True
    assert home.run(LeaveEtcd("metal1"), "metal1")
    assert not home.run(LeaveEtcd("metal2"), "metal2")
    assert [home.machine(name).has_data for name in ("metal1", "metal2")] == [False, True]


def test_leaving_is_verified_while_the_virtual_address_is_away(home):
    home.install("metal1", "metal2")
    home.systems["target"] = Api(down=True)
    home.machine("metal2").has_data = True
    step, context = LeaveEtcd("metal1"), home.context("metal1")
    assert step.verify(Change(step.ref(context), {}, None), context).passes


def test_accepted_bootstrap_is_waited_for_and_not_sent_again(home):
    home.install("metal2")
    step, context = Bootstrap(), home.context()
    change = Change(step.ref(context), None, {"exists": True})
    assert change.compare(step.observe(change.ref, context, attempted=True)) == "before"
    home.machine("metal2").is_bootstrapped = True
    assert change.compare(step.observe(change.ref, context, attempted=True)) == "after"
    result = step.verify(change, context)
    assert (result.verdict, result.message) == ("not-yet", "etcd on metal2 has no data yet (Preparing: words of Talos)")


def test_member_whose_talos_does_not_answer_is_removed_by_another_one(home):
    home.install("metal1", "metal2")
    home.systems["target"] = Api(("metal1", "metal2"))
    home.machine("metal1").has_data = home.machine("metal2").has_data = True
    home.machine("metal1").on = False
    assert home.run(LeaveEtcd("metal1"), "metal1")
    assert [home.machine(name).has_data for name in ("metal1", "metal2")] == [False, True]
    assert not home.run(LeaveEtcd("metal1"), "metal1")


@pytest.mark.parametrize("name", ["metal1", "metal3"])
def test_machine_that_is_still_in_maintenance_has_no_etcd_to_leave(home, name):
    home.install("metal2")
    home.systems["target"] = Api(("metal2",))
    home.machine("metal2").has_data = True
    assert not home.run(LeaveEtcd(name), name)


def test_silent_member_is_not_taken_for_gone_while_no_other_one_answers(home):
    home.install("metal1", "metal2")
    home.systems["target"] = Api(("metal1", "metal2"))
    home.machine("metal1").on = home.machine("metal2").on = False
    with pytest.raises(Unreachable, match="neither metal1 nor another control plane"):
        home.run(LeaveEtcd("metal1"), "metal1")


def test_snapshot_of_etcd_is_in_the_folder_of_the_plan(home: Home) -> None:
    home.install("metal2")
    home.run(Bootstrap())
    home.plan = replace(home.plan, etcd_snapshots="~/snapshots")
    assert home.run(TalosEtcdSnapshot())
    assert [path.name for path in (home.folder / "snapshots").iterdir()] == ["talos-pm-1a2b-3.db"]
    assert stat.S_IMODE((home.folder / "snapshots").stat().st_mode) == 0o700


@pytest.mark.parametrize(
    ("code", "stderr", "error"),
    [
        (1, "rpc error: code = PermissionDenied desc = not authorized", SendRefused),
        (1, "rpc error: code = Unavailable desc = connection reset", NoReply),
        (124, "timed out after 60 s", NoReply),
        (-9, "", NoReply),
    ],
)
def test_command_without_a_result_may_have_had_an_effect(home: Home, code: int, stderr: str, error: type[Exception]) -> None:
    home.install("metal2")
    real = home.talosctl

    def run(argv: list[str], timeout: float, stdin: str = "") -> CommandResult:
        return CommandResult(code, "canary", stderr) if "bootstrap" in argv else real(argv, timeout, stdin)

    home.systems["talos"]._run = run
    change = Change(Ref("talos", "Etcd", "192.168.0.12", "metal2"), None, {"exists": True})
    with pytest.raises(error) as caught:
        home.systems["talos"].send(change, Observation(None), "1")
    assert "canary" not in str(caught.value)


def test_table_with_an_empty_cell() -> None:
    """A member that has not started yet has no name."""
    text = "NODE   ID   HOSTNAME   PEER URLS   LEARNER\nx      1    metal2     https://a   false\nx      2               https://b   true\n"
    assert [(row["HOSTNAME"], row["PEER URLS"], row["LEARNER"]) for row in talosctl.parse_table(text)] == [
        ("metal2", "https://a", "false"),
        ("", "https://b", "true"),
    ]


def test_folder_of_the_credentials_is_not_in_the_plan(home: Home, tmp_path: Path) -> None:
    """The plan is kept in Git."""
    home.install("metal2")
    assert [path.name for path in tmp_path.iterdir()] == ["config"]
