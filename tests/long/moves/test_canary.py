"""All Secrets, tokens and kubeconfigs of the lab contain a canary. `migrate` must neither write nor print it."""

import base64
import gzip
import json
import re
from pathlib import Path

import pytest

from portkey_migrate.commands.rehearsal.rehearse import rehearse
from portkey_migrate.lab.objects.store import Writer
from portkey_migrate.lab.worlds import catalog as worlds
from portkey_migrate.moves import registry
from tests.long.crash.scenarios import checks_by_scenario, refusal_errors
from tests.support.lab_operator import REPO, canary, encodings, lab_operator

pytestmark = pytest.mark.world("fork", "subprocess", "sleep")
#: The files that `migrate` writes, and the output of its commands.
WRITTEN = ("journal.db", "journal.db-wal", "journal.db-shm", "log.jsonl", "lock", "stdout", "stderr")


def test_move_and_rollback_write_no_secret(tmp_path: Path) -> None:
    """At the end, the test checks that it would find one."""
    with lab_operator(tmp_path) as operator:
        secret = canary("portkey")
        for argv in (
            ["preflight", "app", "speedtest", "--verbose"],
            ["plan", "app", "speedtest", "-o", "json"],
            ["advance", "app", "speedtest", "-y", "--confirm", "portkey"],
            ["advance", "app", "speedtest", "-y", "--verbose"],
            ["status", "-o", "json"],
            ["report", "-o", "markdown"],
            ["history", "-o", "json"],
            ["rollback", "app", "speedtest", "--to", "planned", "-y"],
        ):
            assert operator.run_command(*argv).code == 0, operator.results[-1].err
        assert operator.leaks(secret) == []
        assert secret.encode() in Path(operator.lab.path).with_name("kubeconfig").read_bytes()
        (operator.state / "with-secret").write_text(f"x{secret}")
        assert operator.leaks(secret) == [str(operator.state / "with-secret")]


HELM = "helm upgrade --install traefik traefik --repo https://traefik.github.io/charts --version 34.2.0 --namespace kube-system"
#: How the plans of that release install Traefik.
OF_0_4_0 = [
    {"task": "copy-what-charts-name", "copies": ["Secret/kube-system/dns"]},
    {
        "task": "install-traefik",
        "run": [*HELM.split(), "--values", "k3s:release/kube-system/traefik", "--kube-context", "{target}"],
        "done": ["kubectl", "--context", "{target}", "--namespace=kube-system", "get", "deployment/traefik"],
    },
]


@pytest.mark.parametrize("is_copied", [True, False])
def test_values_and_settings_of_the_platform_write_no_secret(tmp_path, monkeypatch, is_copied):
    """The Traefik of K3s has the canary among its values, also beside an address, and in a Secret that they name."""
    secret, make, world, folder = canary("attic"), worlds.make, tmp_path / "bare.yaml", tmp_path / "bare"
    values = {"pilot": secret, "envFrom": [{"secretRef": {"name": "dns"}}], "additionalArguments": [f"--plugin={secret}", "--trusted=10.42.0.0/16"]}
    release = {"config": values, "chart": {"metadata": {"name": "traefik", "version": "34.2.1+up34.2.0"}}}

    def with_values(*arguments):
        made, stored = make(*arguments), base64.b64encode(base64.b64encode(gzip.compress(json.dumps(release).encode()))).decode()
        made.store.patch("source", "Secret", "kube-system", "sh.helm.release.v1.traefik.v1", {"data": {"release": stored}}, Writer("helm"))
        named = {"metadata": {"name": "dns", "namespace": "kube-system"}, "data": {"key": base64.b64encode(secret.encode()).decode()}}
        made.store.create("source", "Secret", named, Writer("kubectl"))
        return made

    monkeypatch.setattr(worlds, "make", with_values)
    world.write_text("like: attic\nname: bare\nclusters: {target: {products: [talos], flux: null}}\n")
    folder.mkdir()
    with lab_operator(tmp_path, str(world), folder) as operator:
        assert operator.run_command("init").code == 0
        assert [path for path in folder.rglob("*") if path.is_file() and secret in path.read_text()] == []
        if is_copied:
            tasks = ["copy-platform"]
        else:
            tasks = ["download-charts", *(task["task"] for task in OF_0_4_0)]
            (folder / "phases/1-platform.yaml").write_text(json.dumps({"goal": "Talos has its platform", "do": OF_0_4_0}))
        for task in tasks:
            assert operator.run_command("advance", "task", task, "-y", "--confirm", "bare", "--verbose").code == 0, operator.results[-1].err
        assert operator.leaks(secret) == []


def leaks(folder: Path) -> tuple[int, list[str]]:
    """The number of files that `migrate` has written or printed during a rehearsal, and those that contain the canary."""
    written = [path for path in folder.rglob("*") if path.is_file() and ("commands" in path.parts or path.name in WRITTEN or "undo" in path.parts)]
    secret = re.compile(b"|".join(map(re.escape, encodings(canary("portkey")))))
    return len(written), [str(path) for path in written if secret.search(path.read_bytes())]


#: One scenario for each package that creates error messages.
SCENARIOS = ("same-cluster-twice", "target-node-not-ready", "permission-missing", "target-ingress-down", "pause-reverted", "secret-differs")


@pytest.mark.parametrize("name", SCENARIOS)
def test_scenario_is_refused_by_its_check_and_shows_no_secret(name: str, tmp_path: Path) -> None:
    """Errors quote the replies of servers, which can contain secrets. After the refusal, changes are only undone."""
    document = rehearse("app/speedtest", scenario=name, home=REPO, folder=tmp_path)
    assert document["verdict"] == "blocked"
    assert name in {registry.check_by_id(id_).scenario for id_ in document["blocked_by"]}
    assert refusal_errors(document, checks_by_scenario("stateless")[name], tmp_path / "state", "app/speedtest") == []
    checked, leaking = leaks(tmp_path)
    assert checked > 3
    assert leaking == []


def test_log_of_a_failed_pod_is_not_recorded(tmp_path: Path) -> None:
    """It is only shown on a terminal, because a filter cannot recognize every secret. Here the output of the commands goes to files."""
    document = rehearse("app/speedtest", scenario="target-never-ready", home=REPO, folder=tmp_path)
    assert document["verdict"] == "blocked"
    assert "was rolled back" in document["refusal"]
    assert [(app["state"], app["serves"]) for app in document["apps"]] == [("prepared", "source")]
    written = [path for path in tmp_path.rglob("*") if path.is_file() and ("commands" in path.parts or path.name in WRITTEN or "undo" in path.parts)]
    assert any(b"0 of 1 Pods ready" in path.read_bytes() for path in written)
    assert not [path for path in written if b"no connection to the database" in path.read_bytes()]


def test_move_with_data_and_rollback_write_no_secret(tmp_path: Path) -> None:
    """The lab also contains keys of Ceph, the password of the backups and the token for Proxmox."""
    document = rehearse("app/vaultwarden", rollback_at="protected", home=REPO, folder=tmp_path, draws=False)
    checked, leaking = leaks(tmp_path)
    assert (document["verdict"], leaking) == ("clean", [])
    assert checked > 10


def test_killed_command_leaves_no_secret(tmp_path: Path) -> None:
    """Neither does the command that continues."""
    document = rehearse("app/speedtest", kill="20", home=REPO, folder=tmp_path)
    assert (document["reasons"], document["crashes"]["by_sigkill"]) == ([], 1)
    checked, leaking = leaks(tmp_path)
    assert checked > 10
    assert leaking == []


def test_only_the_owner_has_access_to_the_state_folder(tmp_path: Path) -> None:
    with lab_operator(tmp_path) as operator:
        assert operator.run_command("advance", "app", "speedtest", "-y", "--confirm", "portkey").code == 0
        modes = {path.name: path.stat().st_mode & 0o777 for path in operator.state.rglob("*") if path.is_file()}
        assert operator.state.stat().st_mode & 0o777 == 0o700
        assert set(modes.values()) == {0o600}, modes
