"""Which apps need a person after each start, and what `init` and the check say about them."""

from dataclasses import replace

import pytest
import yaml

from portkey_migrate.apps.after_start.check import starts_need_no_person
from portkey_migrate.core.ports import CommandResult
from portkey_migrate.data.downtime import start_fits_the_limit, stop_fits_the_limit
from portkey_migrate.inspection.assignment.objects import ClusterObjects
from portkey_migrate.planning.files.connection_wait import connection_wait_lines
from portkey_migrate.planning.files.files import app_entry
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.k3s.contents import Contents
from tests.support.homes import answer, context_of, load, write
from tests.support.manifests import claim, manifest, service, workload

CONFIG = 'listener "tcp" {\n address = "[::]:8300"\n tls_disable = 1\n}\nstorage "raft" {}\n#seal "gcpckms" {\n#}\n/* seal "awskms" {\n} */\n'
SERVER = {
    "name": "server",
    "image": "hashicorp/vault:2.0.1",
    "command": ["sh", "-ec", "cp /config/* /tmp;\n/usr/local/bin/docker-entrypoint.sh vault server -config=/tmp/a.hcl"],
    "env": [{"name": "VAULT_ADDR", "value": "http://127.0.0.1:8200"}],
    "readinessProbe": {"exec": {"command": ["sh", "-ec", "vault status -tls-skip-verify"]}},
    "volumeMounts": [{"name": "config", "mountPath": "/config"}],
}


def home_with(config=CONFIG, sidecars=(), others=(), **container):
    """Its Pod got ready 148 seconds after its start."""
    volumes = [{"name": "config", "configMap": {"name": "config"}}, {"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    spec = {"containers": [SERVER | container, *sidecars], "volumes": volumes, "terminationGracePeriodSeconds": 10}
    status = {
        "conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": "2026-01-01T00:02:28Z"}],
        "containerStatuses": [{"name": "server", "state": {"running": {"startedAt": "2026-01-01T00:00:00Z"}}}],
    }
    objects = [
        manifest("Node//box", status={"addresses": [{"type": "InternalIP", "address": "192.0.2.10"}]}),
        manifest("Namespace//safe"),
        manifest("ConfigMap/safe/config", data={"a.hcl": config}),
        workload("StatefulSet/safe/safe", pods=spec),
        manifest("Pod/safe/safe-0", spec, owner=manifest("StatefulSet/safe/safe"), labels={"app": "safe"}, status=status),
        service("safe", "safe"),
        *claim("safe", "data"),
        *others,
    ]
    return Home("home", "UTC", Contents.of(ClusterObjects.from_manifests(objects)))


def proposed(home):
    app = next(app for app in home.apps if app.name == "safe")
    return yaml.safe_load("\n".join(app_entry(home, app)))["safe"].get("after-start")


def context_in(home, folder, **changes):
    answer(write(home, folder))
    context = context_of(home, load(folder), "safe")
    return replace(context, app=replace(context.app, **changes), rollback_seconds=180.0, runner=lambda *_: CommandResult(1, "", ""))


@pytest.mark.parametrize(
    ("settings", "command", "until"),
    [
        ({}, "vault operator unseal", "ready"),
        ({"config": CONFIG + 'seal "transit" { disabled = "true" }'}, "vault operator unseal", "ready"),
        ({"config": '{"storage": {"file": {}}}', "command": [], "args": ["server"]}, "vault operator unseal", "ready"),
        ({"image": "quay.io/openbao/openbao:2", "command": ["bao", "server"]}, "bao operator unseal", "ready"),
        ({"env": []}, "vault operator unseal -address=http://127.0.0.1:8300", "ready"),
        ({"env": [{"name": "VAULT_ADDR", "value": "https://127.0.0.1:8200"}]}, "vault operator unseal -tls-skip-verify", "ready"),
        ({"readinessProbe": {"httpGet": {"path": "/v1/sys/health?standbyok=true"}}}, "vault operator unseal", "ready"),
        ({"readinessProbe": {"httpGet": {"path": "/v1/sys/health?sealedcode=204"}}}, "vault operator unseal", None),
        ({"readinessProbe": {}}, "vault operator unseal", None),
    ],
)
def test_init_writes_the_question_for_a_sealed_server(settings, command, until):
    (entry,) = proposed(home_with(**settings))
    assert (entry["workload"], entry["container"], entry["command"], entry.get("until")) == ("safe", "server", command.split(), until)


@pytest.mark.parametrize(
    "settings",
    [
        {"config": CONFIG + 'seal "transit" {\n address = "https://other:8200"\n}'},
        {"config": '{"storage": {"file": {}}, "seal": [{"awskms": {}}]}'},
        {"env": [{"name": "VAULT_SEAL_TYPE", "valueFrom": {"secretKeyRef": {"name": "kms", "key": "type"}}}]},
        {"command": ["vault", "server", "-dev"]},
        {"command": []},
        {"command": ["vault", "agent", "-config=/config/server.hcl"]},
        {"image": "hashicorp/vault-k8s:1.7", "command": ["agent-inject"]},
        {"image": "vaultwarden/server:1"},
        {"sidecars": [{"name": "keys", "image": "ghcr.io/bank-vaults/bank-vaults:1"}]},
        {"lifecycle": {"postStart": {"exec": {"command": ["sh", "-c", "vault operator unseal $KEY"]}}}},
        {"others": [workload("Deployment/safe/safe-keys", image="ghcr.io/lrstanley/vault-unseal:1")]},
    ],
)
def test_no_alarm_for_what_needs_nobody(settings, tmp_path):
    home = home_with(**settings)
    assert proposed(home) is None
    assert starts_need_no_person(context_in(home, tmp_path)).verdict == "skip"


def test_owner_hears_of_it_before_the_downtime(tmp_path):
    result = starts_need_no_person(context_in(home_with(), tmp_path))
    assert (result.verdict, result.for_the_evening) == ("warn", True)
    assert "`vault operator unseal`. A rollback needs you too, even an automatic one." in result.for_the_question


def test_plan_without_the_key_gets_the_lines_and_can_decline_them(tmp_path):
    context = context_in(home_with(), tmp_path, after_start=None)
    result = starts_need_no_person(context)
    assert result.verdict == "warn"
    assert yaml.safe_load("\n".join(fix.to_copy for fix in result.fixes)) == {"after-start": proposed(home_with())}
    context.app = replace(context.app, after_start=())
    assert starts_need_no_person(context).verdict == "skip"


@pytest.mark.parametrize(
    ("status", "verdict"), [('{"type": "shamir", "storage_type": "raft"}', "warn"), ('{"type": "transit"}', "skip"), ("", "warn")]
)
def test_server_is_asked_if_its_configuration_cannot_be_read(status, verdict, tmp_path):
    context = replace(context_in(home_with(config=""), tmp_path), runner=lambda *_: CommandResult(0, status, ""))
    assert context.app.after_start is None
    assert starts_need_no_person(context).verdict == verdict


@pytest.mark.parametrize("key", ["workload", "container"])
def test_wrong_name_blocks(key, tmp_path):
    context = context_in(home_with(), tmp_path)
    context.app = replace(context.app, after_start=(replace(context.app.after_start[0], **{key: "typo"}),))
    result = starts_need_no_person(context)
    assert (result.verdict, f"names the {key} typo" in result.message) == ("block", True)


@pytest.mark.parametrize(("changes", "verdict"), [({}, "ok"), ({"after_start": None}, "ok"), ({"after_start": ()}, "block")])
def test_wait_for_the_owner_is_not_the_start_of_the_app(changes, verdict, tmp_path):
    assert start_fits_the_limit(context_in(home_with(), tmp_path, outage=120.0, **changes)).verdict == verdict


def test_wait_for_the_owner_does_not_lengthen_the_wait_of_connections():
    assert "may need 14s" in connection_wait_lines(home_with())[0]
    assert "may need 2m 42s" in connection_wait_lines(home_with(image="web:1"))[0]


def test_refusal_names_a_slow_start_before_a_short_hook(tmp_path):
    home = home_with(image="web:1", lifecycle={"preStop": {"sleep": {"seconds": 5}}})
    assert "about 2m 33s (the app started in 2m 28s; the preStop hook" in stop_fits_the_limit(context_in(home, tmp_path, outage=300.0)).message
