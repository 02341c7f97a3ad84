"""A home with the real controllers of Secrets goes from `migrate init` to `migrate finish`, while certificates and keys are renewed."""

import json
from contextlib import ExitStack

import pytest

from tests.e2e.judge.users import ask
from tests.e2e.secrets_home import REFLECTS, REPOSITORY, SecretsHome
from tests.e2e.site.network import run
from tests.e2e.site.secret_controllers import renew_certificate, renew_sealing_key, secret_of, value_of
from tests.e2e.site.waiting import wait_for
from tests.e2e.talos_page import follow
from tests.support.lab_operator import encodings

BLOCKED = 3
KEY, MAIL = "safe/safe-key", "safe/safe-mail"
CERTIFICATE, CA, OWN_CA = "diary/diary-tls", "cert-manager/home-ca", "diary/diary-ca"
STORE = "/apis/external-secrets.io/v1/clustersecretstores/store"
REQUESTS = "/apis/cert-manager.io/v1/certificaterequests"


@pytest.fixture
def home(tmp_path, installed, site):
    with ExitStack() as stack:
        yield SecretsHome(tmp_path, installed, site, stack)


def says(app):
    return ask("GET", f"http://{app}.home.arpa/").content.get("says")


def follow_the_remedy(home, subject, check):
    """Runs the commands that `migrate preflight` prints for a check, and returns its message."""
    [result] = (result for result in home.json(f"preflight {subject}")["checks"] if result["check"] == check)
    lines = result["fix"].splitlines()
    commands = lines[next(n for n, line in enumerate(lines) if line.startswith(("kubectl", "migrate"))) :]
    script = "\n".join(line for line in commands if not line.startswith(("or accept", "- ")))
    assert max(map(len, script.splitlines())) < 68  # with its indentation, it fits the screen
    run("bash", "-e", "-o", "pipefail", "-c", script, env=home.as_administrator, cwd=home.folder)
    return result["why"]


def scale_external_secrets(cluster, replicas):
    cluster.kubectl("scale", "--namespace=external-secrets", "deployment/external-secrets", f"--replicas={replicas}")
    wait_for("External Secrets", lambda: len(cluster.get("/api/v1/namespaces/external-secrets/pods")["items"]) == replicas)


def install_the_platform(home):
    home.bootstrap()
    home.start_users()
    home.init()
    assert "lab-tls" not in (home.folder / "phases/migration.yaml").read_text()
    home.migrate("preflight")
    home.advance_until("task/copy-platform is done")
    home.use_printed_roles()


def renew_on_k3s(home):
    """Days pass between the platform and the apps."""
    renew_certificate(home.source, CERTIFICATE)
    home.wait_for_flux(home.source, home.seal("canary-of-the-second-diary", renew_sealing_key(home.source)))
    wait_for("the new password", lambda: value_of(home.source, "diary/diary") == "canary-of-the-second-diary")
    assert home.faults() == []
    home.forget_users()  # they would take the new password for a changed answer
    home.source.kubectl("delete", "pods", "--all", "--namespace=diary")
    wait_for("the new diary", lambda: says("diary") == "canary-of-the-second-diary")
    home.start_users({f"http://{app}.home.arpa/": app for app in home.apps})


def refuse_what_would_not_work(home):
    assert "migrate advance task seed-gitops-keys" in home.migrate("preflight app diary", status=BLOCKED)
    assert "copies-are-current" in home.migrate("preflight task seed-gitops-keys", status=BLOCKED)

    scale_external_secrets(home.target, 0)
    failure = home.do("advance app safe --to prepared", status=None)
    assert all(words in failure for words in ("secret-has-its-controller", "no controller has reported on it"))
    assert home.target.workloads("safe") == []
    scale_external_secrets(home.target, 1)
    home.do("advance app safe --to prepared")

    provider = home.target.get(STORE)["spec"]["provider"]
    home.target.patch(STORE, {"spec": {"provider": {"fake": {"data": [{"key": "other", "value": "x"}]}}}})
    mail = "/apis/external-secrets.io/v1/namespaces/safe/externalsecrets/safe-mail"
    wait_for("the failure", lambda: home.target.get(mail)["status"]["conditions"][0]["status"] == "False")
    refusal = home.do("advance app safe --to protected", status=BLOCKED)
    assert 'objects-are-healthy: ExternalSecret/safe/safe-mail was Ready on K3s, but is not Ready on Talos: its controller says "could not' in refusal
    home.target.patch(STORE, {"spec": {"provider": provider}})
    home.target.patch(mail, {"metadata": {"annotations": {"force-sync": "1"}}})

    home.target.patch("/api/v1/namespaces/safe/secrets/safe-key", {"stringData": {"password": "x"}})
    wait_for("another generated key", lambda: value_of(home.target, KEY) not in ("x", value_of(home.source, KEY)))
    assert KEY in follow_the_remedy(home, "app safe", "secrets-are-equal")


def move_the_apps(home, key):
    assert "✖" not in home.advance_until("migrate git")
    assert says("safe") == key
    assert says("diary") == "canary-of-the-second-diary"
    assert home.target.get(REQUESTS)["items"] == []
    assert value_of(home.target, CERTIFICATE, "tls.crt") == value_of(home.source, CERTIFICATE, "tls.crt")


def change_the_store(home):
    file = "platform/configs/configs.yaml"
    home.wait_for_flux(home.source, home.git.commit({file: (REPOSITORY / file).read_text().replace("value: first", "value: second")}))
    wait_for("the new value on K3s", lambda: value_of(home.source, MAIL) == "second")
    assert MAIL in follow_the_remedy(home, "app safe", "secrets-are-equal")
    wait_for("the new value on Talos", lambda: value_of(home.target, MAIL) == "second")


def take_both_back_and_move_them_again(home, key):
    for cluster in home.clusters:
        renew_certificate(cluster, CERTIFICATE)
    home.migrate("guard")
    for app in home.apps:
        assert "Warning" not in home.do(f"rollback app {app}")
    assert says("safe") == key
    renew_certificate(home.source, CERTIFICATE)
    home.migrate("preflight app diary")
    change_the_store(home)
    for app in home.apps:
        assert "stays" not in home.do(f"rollback app {app} --to planned")
    assert secret_of(home.target, KEY) is None
    renew_certificate(home.source, OWN_CA)
    for app in home.apps:
        home.do(f"advance app {app} --to committed")
    assert value_of(home.target, OWN_CA, "tls.key") == value_of(home.source, OWN_CA, "tls.key")
    home.migrate("git")
    home.commit_what_migrate_wrote()
    home.do("advance task git-takes-over")
    assert says("safe") == key


def repair_a_secret_of_an_earlier_release(home):
    """It has neither an owner nor the annotation."""
    home.target.patch("/api/v1/namespaces/diary/secrets/diary", {"metadata": {"ownerReferences": None, "annotations": None}})
    home.target.kubectl("rollout", "restart", "--namespace=sealed-secrets", "deployment/sealed-secrets")
    path = "/apis/bitnami.com/v1alpha1/namespaces/diary/sealedsecrets/diary"
    wait_for("the failure", lambda: home.target.get(path)["status"]["conditions"][0]["status"] == "False")
    assert "is not managed by SealedSecret" in home.migrate("guard", status=None)
    follow_the_remedy(home, "task nothing-is-forgotten", "everything-is-assigned")
    wait_for("the repair", lambda: home.target.get(path)["status"]["conditions"][0]["status"] == "True")
    home.migrate("guard")


def make_the_controllers_equal(home, refusal):
    """The renewal of a sealing key has set a variable on K3s. On Talos, the upgrade by Flux has removed that of the earlier renewal."""
    assert "K3s has changed Deployment/sealed-secrets/sealed-secrets" in refusal
    assert "spec.template.spec.containers" in refusal
    deployment = ("--namespace=sealed-secrets", "deployment/sealed-secrets")
    home.target.kubectl("set", "env", *deployment, "--env=-", stdin=home.source.kubectl("set", "env", *deployment, "--list"))
    home.target.kubectl("rollout", "status", *deployment)


def finish_after_further_renewals(home):
    """Returns the newest sealing key of K3s."""
    home.site.set_addresses([f"{app}.home.arpa" for app in home.apps], home.target.machine.address)
    home.advance_until("migrate finish")
    newest = renew_sealing_key(home.source)
    for cluster in home.clusters:
        renew_certificate(cluster, CA)
    refusal = home.do("finish", status=BLOCKED)
    assert all(words in refusal for words in (newest["metadata"]["name"], "migrate advance task seed-gitops-keys", f"Secret/{CA}"))
    home.do("advance task seed-gitops-keys")
    make_the_controllers_equal(home, refusal)
    follow_the_remedy(home, "", "everything-is-assigned")

    home.source.patch(STORE, {"spec": {"refreshInterval": 77}})
    refusal = home.do("finish", status=BLOCKED)
    assert all(words in refusal for words in ("an administrator's kubeconfig", "migrate advance task copy-platform"))
    follow_the_remedy(home, "", "everything-is-assigned")
    assert home.target.get(STORE)["spec"]["refreshInterval"] == 77
    home.do("finish")
    assert value_of(home.target, CA, "tls.key") == value_of(home.source, CA, "tls.key")
    home.source.stop()
    assert home.faults() == []
    return newest


def assert_that_talos_manages_the_secrets(home, sealing_key, key):
    talos = home.target
    home.stop_users()
    home.wait_for_flux(talos, home.seal("canary-of-the-third-diary", sealing_key))
    wait_for("the new password", lambda: value_of(talos, "diary/diary") == "canary-of-the-third-diary")
    for namespace in (*home.apps, "external-secrets"):
        talos.kubectl("delete", "pods", "--all", f"--namespace={namespace}")
    talos.wait_for_workloads(*home.apps, "external-secrets")
    wait_for("the new diary", lambda: says("diary") == "canary-of-the-third-diary")
    wait_for("the old key", lambda: says("safe") == key)
    for name in (CERTIFICATE, "certs/lab-tls"):
        renew_certificate(talos, name)
    assert secret_of(talos, "diary/lab-tls")["metadata"]["annotations"][REFLECTS] == "certs/lab-tls"
    assert "reflection-allowed" in json.dumps(secret_of(talos, "certs/lab-tls")["metadata"])
    home.migrate("guard")


def assert_that_the_rebuild_page_restores(home, key):
    [page] = (home.folder / "git").rglob("README.md")
    blanks = {"its-context-in-your-kubeconfig": home.target.name}
    follow(page.parent, home.as_administrator, "Today: save what Git lacks", blanks=blanks)
    home.target.kubectl("delete", "--namespace=safe", "secret/safe-key")
    wait_for("another generated key", lambda: value_of(home.target, KEY) not in (None, key))
    follow(page.parent, home.as_administrator, "Generated values", blanks=blanks)
    home.target.kubectl("delete", "pods", "--all", "--namespace=external-secrets")
    home.target.wait_for_workloads("external-secrets")
    renew_certificate(home.target, CERTIFICATE)  # meanwhile, External Secrets has looked at each Secret
    assert value_of(home.target, KEY) == key


def files_with_secrets(home, key):
    canaries = [*encodings("canary-of-the-"), *encodings(key)]
    return [file for file in home.folder.rglob("*") if file.is_file() and any(canary in file.read_bytes() for canary in canaries)]


def test_secrets_keep_their_values_and_their_controllers(home):
    install_the_platform(home)
    key = value_of(home.source, KEY)
    renew_on_k3s(home)
    refuse_what_would_not_work(home)
    move_the_apps(home, key)
    take_both_back_and_move_them_again(home, key)
    repair_a_secret_of_an_earlier_release(home)
    sealing_key = finish_after_further_renewals(home)
    assert_that_talos_manages_the_secrets(home, sealing_key, key)
    assert_that_the_rebuild_page_restores(home, key)
    assert files_with_secrets(home, key) == []
