"""An app that runs as root cannot read what its rollback has kept, unless the operator was told that it can."""

import json
import re
import subprocess
from pathlib import Path

import pytest

from tests.data.volume_copy.volumes import unpacked
from tests.e2e.operating import PLAN_NAME
from tests.e2e.site.waiting import wait_for
from tests.e2e.test_helper_pods import delete_kept_files

TYPED = f"--confirm {PLAN_NAME}"
STORE = "pm-kept-fetcher"


def move_and_change_password(case):
    """Returns the folders of the app on K3s and on Talos."""
    on_k3s = case.source.volume_folder("fetcher", "fetcher")
    (on_k3s / "config").write_text("old password")
    case.migrate("advance app fetcher --to protected -y")
    on_talos = case.target.volume_folder("fetcher", "fetcher")
    (on_talos / "config").write_text("new")
    return on_k3s, on_talos


def seen_by_app(cluster):
    return cluster.kubectl("--namespace=fetcher", "exec", "deployment/fetcher", "--container=worker", "--", "ls", "-A", "/data").split()


def fetched_as_in_the_manual(case, folder):
    manual = (Path(__file__).parents[2] / "docs/trouble/rollback.md").read_text()
    script = "".join(re.findall(r"(?s)```sh\n(.*?)```", manual.partition("\n## Kept files")[2])[:2])
    script = re.sub("NAMESPACE|CLAIM", "fetcher", script).replace("--context K3S", f"--kubeconfig {case.source.kubeconfig}")
    subprocess.run(["sh", "-ec", script], cwd=folder, env=case.environment, check=True)
    return folder / "kept"


@pytest.fixture
def fetcher(case):
    case.deploy("fetcher.yaml")
    case.init()
    return case


def test_old_files_get_a_claim_of_their_own_although_a_user_has_deleted_the_mark(fetcher, tmp_path):
    _, on_talos = move_and_change_password(fetcher)
    (on_talos / ".portkey-migrate-filled").unlink()

    fetcher.kill_in_downtime("rollback app fetcher -y", after_step="undo-scale-up:target")
    assert f"kept in claim fetcher/{STORE} on K3s" in fetcher.migrate("rollback app fetcher -y")

    assert seen_by_app(fetcher.source) == ["config", "fetched", "ids"]
    assert STORE in fetcher.migrate("status app fetcher")
    assert '"assignment": "unassigned"' not in fetcher.migrate("inventory -o json")
    fetcher.migrate("advance app fetcher --to committed -y")
    assert fetcher.faults() == []
    fetcher.site.set_address("fetcher.home.arpa", fetcher.target.machine.address)
    ending = fetcher.migrate(f"finish -o wide {TYPED}")
    assert STORE in ending
    assert "until you set their tags again: fetcher/fetcher" in ending
    assert [file.read_text() for file in fetched_as_in_the_manual(fetcher, tmp_path).glob("*/config")] == ["old password"]


def test_rollback_that_a_quota_denies_a_claim_says_that_the_app_will_see_the_files(fetcher):
    fetcher.source.kubectl("--namespace=fetcher", "create", "quota", "claims", "--hard=persistentvolumeclaims=1")
    on_k3s, _ = move_and_change_password(fetcher)
    assert re.search("the app will see .* exceeded quota: claims", fetcher.migrate("rollback app fetcher", status=2))

    said = fetcher.migrate("rollback app fetcher -y")

    assert "the app can read these files" in said
    (kept,) = unpacked(on_k3s).iterdir()
    assert (kept / "config").read_text() == "old password"
    for command in ("status", "advance app fetcher --to protected -y"):
        assert f".portkey-migrate-kept-{kept.name}.*" in fetcher.migrate(command)
    delete_kept_files(fetcher, said)
    assert not [*on_k3s.glob(".portkey-*")]
    assert fetcher.faults() == []


@pytest.fixture
def lose_provisioner(case):
    """Gives the class of K3s a provisioner that does not run."""
    original = case.source.get("/apis/storage.k8s.io/v1/storageclasses/local-path")
    original["metadata"] = {key: original["metadata"][key] for key in ("name", "annotations")}

    def replace(**fields):
        case.source.kubectl("replace", "--force", "--filename=-", stdin=json.dumps({**original, **fields}))

    yield lambda: replace(provisioner="example.com/absent")
    replace()


def test_rollback_has_an_end_if_its_claim_gets_no_volume(fetcher, lose_provisioner):
    on_k3s, _ = move_and_change_password(fetcher)
    lose_provisioner()

    refusal = fetcher.migrate("rollback app fetcher -y", status=7)

    assert "example.com/absent" in refusal
    assert "migrate rollback app fetcher --keep-in-volume" in refusal
    assert fetcher.served_by("http://fetcher.home.arpa/") == "cellar"
    assert "The app will see these old files" in fetcher.migrate("rollback app fetcher --keep-in-volume -y", status=2)
    fetcher.migrate(f"rollback app fetcher --keep-in-volume {TYPED}")
    assert [file.read_text() for file in unpacked(on_k3s).glob("*/config")] == ["old password"]
    assert STORE not in fetcher.source.kubectl("--namespace=fetcher", "get", "pvc")
    assert fetcher.faults() == []


def test_claim_on_talos_ends_with_the_volume_of_the_app_and_the_one_on_k3s_stays(fetcher):
    move_and_change_password(fetcher)
    fetcher.migrate(f"rollback app fetcher --without-copy {TYPED}")
    fetcher.migrate("advance app fetcher --to protected -y")
    on_talos = fetcher.target.volume_folder("fetcher", STORE)
    assert [file.read_text() for file in on_talos.glob("*/config")] == ["new"]
    assert seen_by_app(fetcher.target) == [".portkey-migrate-filled", "config", "fetched", "ids"]

    fetcher.migrate(f"rollback app fetcher --to planned -y {TYPED}")

    wait_for("the namespace and the files to go", lambda: not on_talos.exists() and "fetcher" not in fetcher.target.kubectl("get", "namespaces"))
    assert [*fetcher.source.volume_folder("fetcher", STORE).glob("*/fetched")]
