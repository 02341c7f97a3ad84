"""A login with a ServiceAccount token survives the move, or blocks it as a known loss."""

import os
from pathlib import Path

import pytest
import yaml

from portkey_migrate.core.ports import CommandResult
from portkey_migrate.lab.commands.catalog import COMMANDS
from portkey_migrate.systems.talos.signing_key import issuer_in, with_key
from tests.homes.test_protections import STRATEGIES, accept, add_patch, refusal
from tests.support.loaded_home import fresh_talos
from tests.support.manifests import manifest, website, workload
from tests.support.tokens import CA, CLOUD, ISSUER, encoded, kubeconfig, private_key, root_ca, token, with_token_for
from tests.support.tuned_machine import annotations

STORED = "no-k3s-credential-is-stored"
SIGNS = "talos-signs-like-k3s"
PATCH = "talos/token-issuer.yaml"
CERT_MANAGER = {"image": "quay.io/jetstack/cert-manager-controller:v1.18.2"}


def account(namespace, name="viewer", **fields):
    return manifest(f"ServiceAccount/{namespace}/{name}", **fields)


def token_of(namespace, **claims):
    return token(f"k3s-ServiceAccount-{namespace}-viewer", **claims)


def secret(text, value, **metadata):
    return manifest(f"Secret/{text}", data={"config": encoded(value)}, **metadata)


def token_secret(namespace, name, **metadata):
    data = {"token": encoded(token_of(namespace, is_legacy=True)), "ca.crt": encoded(CA)}
    own = {"kubernetes.io/service-account.name": "viewer"}
    return manifest(f"Secret/{namespace}/{name}", annotations=own, type="kubernetes.io/service-account-token", data=data, **metadata)


def board(*objects, **settings):
    return [*website("board", "board", **settings), account("board"), root_ca("board"), *objects]


# ---- stored credentials ----


@STRATEGIES
def test_kubeconfig_of_an_app_blocks_without_showing_its_values(load, all_at_once):
    home = load("three-machines", *board(secret("board/login", kubeconfig(login=token_of("board"))), secrets=["login"]))
    home.init(all_at_once=all_at_once)
    result = refusal(home, STORED)
    assert (result["verdict"], "Secret board/login contains the CA and a token of K3s" in result["why"]) == ("block", True)
    assert token_of("board").split(".")[1] not in home.migrate("preflight", "-o", "wide").text + home.migrate("inventory", "-o", "json").text
    assert accept(home, result) == ["app/board:stored-credentials:Secret/board/login"]
    assert refusal(home, STORED) is None


def test_config_map_environment_and_sealed_secret_count_too(load):
    sealed = manifest("SealedSecret.bitnami.com/board/login")
    settings = manifest("ConfigMap/board/settings", data={"ca.crt": CA})
    pods = {"volumes": [{"name": "settings", "configMap": {"name": "settings"}}]}
    objects = board(sealed, secret("board/login", CA, owner=sealed), settings, secrets=["login"], env=[token_of("board")], pods=pods)
    home = load("one-machine", *objects, talos=fresh_talos())
    home.init()
    lines = accept(home, refusal(home, STORED, "app", "board"))
    assert [line.rpartition(":")[2] for line in lines] == ["ConfigMap/board/settings", "Deployment/board/board", "Secret/board/login"]


def test_platform_with_a_kubeconfig_or_a_login_for_people_blocks_the_first_conversion(load):
    objects = [secret("cert-manager/login", kubeconfig()), token_secret("cert-manager", "dashboard"), account("cert-manager"), root_ca("default")]
    home = load("three-machines", "pantry", workload("Deployment/cert-manager/cert-manager", secrets=["login"], **CERT_MANAGER), *objects)
    home.init()
    result = refusal(home, STORED)
    assert "Talos refuses the token in Secret cert-manager/dashboard, which no Pod mounts" in result["why"]
    assert [line.rpartition("/")[2] for line in accept(home, result)] == ["login", "dashboard"]
    assert refusal(home, STORED) is None


def test_what_talos_fills_again_or_never_gets_is_no_loss(load):
    monitor = manifest("ServiceMonitor.monitoring.coreos.com/board/board", {"bearerTokenSecret": {"name": "scraper", "key": "token"}})
    objects = [
        token_secret("board", "mounted"),
        token_secret("board", "scraper"),
        monitor,
        token_secret("board", "viewer-token-x7k2p"),
        account("board", secrets=[{"name": "viewer-token-x7k2p"}]),
        secret("board/others", f"{token('of another K3s')} {token_of('board', exp=1)}"),
        {
            **secret("kube-system/k3s-serving", CA),
            "metadata": {"name": "k3s-serving", "namespace": "kube-system", "managedFields": [{"manager": "k3s"}]},
        },
    ]
    home = load("three-machines", *board(*objects, secrets=["mounted", "others"]))
    home.init()
    assert refusal(home, STORED) is None


def test_generated_token_that_was_used_is_named(load):
    used = token_secret("cert-manager", "viewer-token-x7k2p", labels={"kubernetes.io/legacy-token-last-used": "2026-01-01"})
    owner = account("cert-manager", secrets=[{"name": "viewer-token-x7k2p"}])
    home = load("three-machines", "pantry", workload("Deployment/cert-manager/cert-manager", **CERT_MANAGER), used, owner)
    home.init()
    assert "viewer-token-x7k2p" in refusal(home, STORED)["why"]


# ---- the signing key ----


def uploads(audience=CLOUD):
    return website("uploads", "uploads", pods=with_token_for(audience))


def with_flags(home, *flags):
    for node in home.k3s.all("Node"):
        node["metadata"].setdefault("annotations", {}).update(annotations(*(f"--kube-apiserver-arg={flag}" for flag in flags)))
    return home


@STRATEGIES
def test_new_talos_gets_the_issuer_and_an_earlier_plan_gets_the_lines(load, all_at_once):
    home = load("three-machines", *uploads())
    home.init(all_at_once=all_at_once)
    flags = {"service-account-issuer": ISSUER, "api-audiences": f"{ISSUER},k3s"}
    assert yaml.safe_load(home.read(PATCH)) == {"cluster": {"apiServer": {"extraArgs": flags}}}
    assert all(PATCH in node.machine.common_patches for node in home.plan.nodes.values())
    assert refusal(home, SIGNS) is None

    (home.folder / PATCH).write_text("machine: {}\n")
    home.ssh = lambda _machine, line: CommandResult(1, "", "Permission denied") if "service.key" in line else None
    result = refusal(home, SIGNS)
    assert (result["verdict"], f"Deployment uploads has a token for {CLOUD}" in result["why"]) == ("block", True)
    home.ssh = lambda _machine, _line: None
    add_patch(home, result["fix"].partition("K3s:\n")[2].partition("or accept")[0])
    assert refusal(home, SIGNS) is None


def test_own_issuer_and_key_file_are_carried_without_a_known_workload(load):
    flags = ("service-account-issuer=https://id.example", f"service-account-issuer={ISSUER}", "service-account-signing-key-file=/etc/own.key")
    home = with_flags(load("three-machines", "pantry"), *flags, "service-account-key-file=/etc/own.pub", "api-audiences=sts.example")
    asked = []
    home.ssh = lambda _machine, line: asked.append(line) or (private_key() if line == "cat /etc/own.key" else None)
    home.init()
    assert issuer_in([yaml.safe_load(home.read(PATCH))]) == "https://id.example"
    assert (refusal(home, SIGNS), refusal(home, "talos-gets-the-options"), "cat /etc/own.key" in asked) == (None, None, True)


def test_secrets_with_another_key_block_until_they_have_that_of_k3s(load):
    home = load("three-machines", *uploads())
    key = private_key()
    home.ssh = lambda _machine, line: key + private_key() if line.endswith("/server/tls/service.key") else None
    home.init()
    file = Path(os.environ["XDG_CONFIG_HOME"], "portkey-migrate", home.plan.name, "secrets.yaml")
    file.parent.mkdir(exist_ok=True)
    file.touch(mode=0o600)
    secrets = COMMANDS["talosctl"][0](home.world, ["talosctl", "gen", "secrets", "--output-file", "-"], "")["stdout"]
    file.write_text(with_key(secrets, private_key()))
    assert "the secrets of Talos have another signing key" in refusal(home, SIGNS)["why"]
    file.write_text(with_key(secrets, key))
    assert refusal(home, SIGNS) is None


def test_key_in_another_program_is_a_known_loss(load):
    home = with_flags(load("three-machines", *uploads()), "service-account-signing-endpoint=/run/signer.sock")
    home.init()
    assert (accept(home, refusal(home, SIGNS)), (home.folder / PATCH).exists()) == (["app/uploads:signing-key:uploads"], False)


def test_existing_talos_is_compared_by_what_it_publishes(load):
    home = load("one-machine", *uploads(), "pantry", talos=fresh_talos())
    home.init()
    home.talos.issuer = "https://192.0.2.50:6443"
    assert "Talos signs as https://192.0.2.50:6443" in refusal(home, SIGNS, "app", "uploads")["why"]
    assert refusal(home, SIGNS, "app", "pantry") is None
    home.talos.issuer = ISSUER
    assert "another key" in refusal(home, SIGNS, "app", "uploads")["why"]
    home.k3s.key_ids = ["rotated", *home.talos.key_ids]
    assert refusal(home, SIGNS, "app", "uploads") is None


def test_token_that_a_webhook_has_added_to_the_pods_of_the_platform_counts(load):
    home = load("one-machine", "pantry", workload("Deployment/cert-manager/cert-manager", **CERT_MANAGER), talos=fresh_talos())
    for pod in home.k3s.all("Pod"):
        if pod["metadata"]["namespace"] == "cert-manager":
            pod["spec"] = pod["spec"] | with_token_for("sts.amazonaws.com")
    home.init()
    assert accept(home, refusal(home, SIGNS, "app", "pantry")) == [f"{home.plan.phases[-1].id}:signing-key:cert-manager"]


@pytest.mark.parametrize("audience", ["", "istio-ca", "gate", "https://gate.gate.svc.cluster.local:8200"])
def test_audience_inside_the_cluster_needs_no_key(load, audience):
    subjects = [{"kind": "ServiceAccount", "name": "default", "namespace": "gate"}]
    binding = manifest("ClusterRoleBinding//gate", roleRef={"kind": "ClusterRole", "name": "system:auth-delegator"}, subjects=subjects)
    home = load("three-machines", *uploads(audience), *website("gate", "gate"), account("gate", "default"), binding)
    home.init()
    assert ((home.folder / PATCH).exists(), refusal(home, SIGNS)) == (False, None)
