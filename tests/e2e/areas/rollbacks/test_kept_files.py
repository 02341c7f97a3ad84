"""An app that runs as root cannot read what its rollback has kept, unless the operator has asked for that."""

import json
import re
import subprocess
from pathlib import Path

import pytest

from portkey_migrate.apps.pods.helper_pods import COPY_PORT
from tests.data.volume_copy.volumes import unpacked
from tests.e2e.areas.volumes.test_helper_pods import delete_kept_files
from tests.e2e.judge import announced_downtimes
from tests.e2e.operating import PLAN_NAME
from tests.e2e.shared_home import Renamed, in_home
from tests.e2e.site.network import run
from tests.e2e.site.waiting import wait_for

TYPED = f"--confirm {PLAN_NAME}"
STORE = "pm-kept-fetcher"
VOLUME_THAT_NEVER_MOUNTS = {
    "apiVersion": "v1",
    "kind": "PersistentVolume",
    "metadata": {"name": "never-mounts"},
    "spec": {
        "accessModes": ["ReadWriteOnce"],
        "capacity": {"storage": "1Gi"},
        "claimRef": {"namespace": "radio", "name": "pm-kept-radio"},
        "hostPath": {"path": "/no/such/folder", "type": "Directory"},
        "storageClassName": "local-path",
    },
}


def move_and_change_password(case, app):
    """Returns the folders of the app on K3s and on Talos."""
    on_k3s = case.source.volume_folder(app, app)
    (on_k3s / "config").write_text("old password")
    case.migrate(f"advance app {app} --to protected -y")
    on_talos = case.target.volume_folder(app, app)
    (on_talos / "config").write_text("new")
    return on_k3s, on_talos


def seen_by_app(cluster):
    return cluster.kubectl("--namespace=fetcher", "exec", "deployment/fetcher", "--container=worker", "--", "ls", "-A", "/data").split()


def fetched_as_in_the_manual(case, folder):
    manual = (Path(__file__).parents[4] / "docs/trouble/rollback.md").read_text()
    script = "".join(re.findall(r"(?s)```sh\n(.*?)```", manual.partition("\n## Kept files")[2])[:2])
    script = re.sub("NAMESPACE|CLAIM", "fetcher", script).replace("--context K3S", f"--kubeconfig {case.source.kubeconfig}")
    subprocess.run(["sh", "-ec", script], cwd=folder, env=case.environment, check=True)
    return folder / "kept"


def test_old_files_get_a_claim_of_their_own_although_a_user_has_deleted_the_mark(case, tmp_path):
    case.deploy("fetcher.yaml")
    case.init()
    films = case.source.volume_folder("fetcher", "fetcher") / "films"
    films.mkdir()
    for name in ("deleted", "renamed"):
        (films / name).write_text(f"the {name} film")
        (films / f"{name}-link").hardlink_to(films / name)
    _, on_talos = move_and_change_password(case, "fetcher")
    (on_talos / ".portkey-migrate-filled").unlink()
    subprocess.run(["sh", "-ec", "rm deleted deleted-link; mv renamed-link renamed-2020"], cwd=on_talos / "films", check=True)

    case.kill_in_downtime("rollback app fetcher -y", after_step="undo-scale-up:target")
    assert f"kept in PVC fetcher/{STORE} on K3s" in case.migrate("rollback app fetcher -y")

    assert seen_by_app(case.source) == ["config", "fetched", "films", "ids"]
    assert (films / "renamed-2020").samefile(films / "renamed")
    assert STORE in case.migrate("status app fetcher")
    assert '"assignment": "unassigned"' not in case.migrate("inventory -o json")
    case.migrate("advance app fetcher --to committed -y")
    assert case.faults() == []
    case.site.set_address("fetcher.home.arpa", case.target.machine.address)
    ending = case.migrate(f"finish -o wide {TYPED}")
    assert STORE in ending
    assert "until you set their tags again: fetcher/fetcher" in ending
    (kept,) = fetched_as_in_the_manual(case, tmp_path).iterdir()
    assert (kept / "config").read_text() == "old password"
    assert {file.name: file.read_text() for file in kept.glob("films/*")} == {"deleted": "the deleted film"}
    assert (kept / ".portkey-migrate-other-names").read_text() == "films/deleted-link -> films/deleted\n"


@in_home("copies", Renamed("fetcher", "podcasts"))
def test_app_is_not_stopped_while_a_firewall_would_stop_its_copy_back(case):
    rule = f"FORWARD -t mangle -p tcp --dport {COPY_PORT} -j DROP".split()
    run(*case.source.machine.enter, "iptables", "--wait", "--insert", *rule)
    try:
        refusal = case.migrate("advance app podcasts --to protected -y", status=3)
    finally:
        run(*case.source.machine.enter, "iptables", "--wait", "--delete", *rule)
    assert "copy-back-can-connect" in refusal
    assert "- app/podcasts:copy-back" in refusal
    assert "went down" not in refusal
    assert case.faults() == []


@in_home("copies", "fetcher.yaml", settings={"fetcher": {"called": False}})  # a stand-in would keep its namespace on Talos
def test_claim_on_talos_ends_with_the_volume_of_the_app_and_the_one_on_k3s_stays(case):
    move_and_change_password(case, "fetcher")
    case.migrate(f"rollback app fetcher --without-copy {TYPED}")
    case.migrate("advance app fetcher --to protected -y")
    on_talos = case.target.volume_folder("fetcher", STORE)
    assert [file.read_text() for file in on_talos.glob("*/config")] == ["new"]
    assert seen_by_app(case.target) == [".portkey-migrate-filled", "config", "fetched", "ids"]

    case.migrate(f"rollback app fetcher --to planned -y {TYPED}")

    wait_for("the namespace and the files to go", lambda: not on_talos.exists() and "fetcher" not in case.target.kubectl("get", "namespaces"))
    assert [*case.source.volume_folder("fetcher", STORE).glob("*/fetched")]


@in_home("copies", Renamed("fetcher", "feeds"))
def test_rollback_that_a_quota_denies_a_claim_keeps_files_in_the_volume_only_on_request(case):
    case.source.kubectl("--namespace=feeds", "create", "quota", "claims", "--hard=persistentvolumeclaims=1")
    wait_for("the status of the quota", lambda: case.source.kubectl("--namespace=feeds", "get", "quota/claims", "--output=jsonpath={.status.used}"))
    refusal = case.migrate("preflight app feeds", status=3)
    assert ("copy-back-can-keep-files" in refusal, case.accept_losses(refusal)) == (True, ["app/feeds:copy-back"])
    on_k3s, _ = move_and_change_password(case, "feeds")
    assert re.search("no PVC of their own: .*exceeded quota: claims", case.migrate("rollback app feeds -y", status=3))
    assert (case.served_by("http://feeds.home.arpa/"), [*on_k3s.glob(".portkey-migrate-kept*")]) == ("cellar", [])

    said = case.migrate(f"rollback app feeds --keep-in-volume {TYPED}")

    assert "the app can read these files" in said
    (kept,) = unpacked(on_k3s).iterdir()
    assert (kept / "config").read_text() == "old password"
    for command in ("status", "advance app feeds --to protected -y"):
        assert f".portkey-migrate-kept-{kept.name}.*" in case.migrate(command)
    delete_kept_files(case, said)
    assert not [*on_k3s.glob(".portkey-*")]
    assert case.faults() == []


@pytest.fixture
def lose_provisioner(case):
    """Gives the class of K3s a provisioner that does not run."""
    original = case.source.get("/apis/storage.k8s.io/v1/storageclasses/local-path")
    original["metadata"] = {key: original["metadata"][key] for key in ("name", "annotations")}

    def replace(**fields):
        case.source.kubectl("replace", "--force", "--filename=-", stdin=json.dumps({**original, **fields}))

    yield lambda: replace(provisioner="example.com/absent")
    replace()


@in_home("copies", Renamed("fetcher", "podcasts"))
def test_rollback_has_an_end_if_its_claim_gets_no_volume(case, lose_provisioner):
    on_k3s, _ = move_and_change_password(case, "podcasts")
    lose_provisioner()

    refusal = case.migrate("rollback app podcasts -y", status=7)

    assert "example.com/absent" in refusal
    assert "migrate rollback app podcasts --keep-in-volume" in refusal
    assert case.served_by("http://podcasts.home.arpa/") == "cellar"
    assert "The app will see these old files" in case.migrate("rollback app podcasts --keep-in-volume -y", status=2)
    case.migrate(f"rollback app podcasts --keep-in-volume {TYPED}")
    assert [file.read_text() for file in unpacked(on_k3s).glob("*/config")] == ["old password"]
    assert "pm-kept-podcasts" not in case.source.kubectl("--namespace=podcasts", "get", "pvc")
    assert case.faults() == []


def app_that_fails_after_its_trial(case):
    Renamed("fetcher", "radio")(case)
    case.source.wait_for_workloads("radio")
    # Only the last pass leaves this file, so the app passes its trial.
    probe = {"exec": {"command": ["sh", "-c", "test ! -e /data/.portkey-migrate-filled"]}, "periodSeconds": 2, "timeoutSeconds": 20}
    patch = [{"op": "add", "path": "/spec/template/spec/containers/1/readinessProbe", "value": probe}]
    case.source.kubectl("--namespace=radio", "patch", "deployment/radio", "--type=json", f"--patch={json.dumps(patch)}")
    case.source.kubectl("--namespace=radio", "rollout", "status", "deployment/radio")
    case.source.kubectl("create", "--filename=-", stdin=json.dumps(VOLUME_THAT_NEVER_MOUNTS))


@in_home("copies", app_that_fails_after_its_trial, trials=True, settings={"radio": {"outage": "5m"}})
def test_failed_move_returns_in_time_although_its_claim_for_kept_files_never_mounts(case):
    said = case.migrate("advance app radio --to protected -y", status=6)

    assert re.search(r"with PVC pm-kept-radio, Pod radio/pm-copy-\w+ on K3s has not started: FailedMount: .*/no/such/folder", said)
    assert "written to PVC radio on Talos is not copied back, and stays there" in said
    assert [end - start < 300 for start, end in announced_downtimes(case.json("history"))["radio"]] == [True]
    assert case.served_by("http://radio.home.arpa/") == "attic"
    assert not [*case.source.volume_folder("radio", "radio").glob(".portkey-*")]
    assert "cellar" in (case.target.volume_folder("radio", "radio") / "fetched").read_text()
    assert "pm-kept-radio" not in case.source.kubectl("--namespace=radio", "get", "pvc")
    assert case.faults() == []
