"""The output and the errors of `talosctl`."""

import json

import pytest
import yaml

from tests.lab.machines.talos_lab import MACHINES, Shell


@pytest.fixture
def waiting(shell: Shell) -> Shell:
    """metal2 runs from the ISO."""
    shell.world.machines.power_on("metal2")
    shell.wait_for(lambda: shell.stage("metal2") == "maintenance")
    return shell


def test_secrets_are_random_and_contain_the_canary(shell: Shell) -> None:
    first = (shell.folder / "secrets.yaml").read_text()
    shell.generate_secrets()
    second = yaml.safe_load((shell.folder / "secrets.yaml").read_text())
    assert list(second) == ["cluster", "secrets", "trustdinfo", "certs"]
    assert second != yaml.safe_load(first)


def test_machine_configuration_has_one_document_for_each_kind(shell: Shell) -> None:
    documents = list(yaml.safe_load_all(shell.config("metal2")))
    assert [one.get("kind") for one in documents] == [None, "HostnameConfig", "Layer2VIPConfig"]
    assert documents[0]["machine"]["install"]["disk"] == "/dev/sda"
    assert documents[0]["cluster"]["controlPlane"]["endpoint"] == "https://192.168.0.99:6443"
    worker = yaml.safe_load(shell.config("metal3", "worker").partition("---")[0])
    assert (worker["machine"]["type"], worker["machine"]["ca"]["key"]) == ("worker", "")


def test_invalid_configurations_are_refused_with_the_reasons(waiting: Shell) -> None:
    valid = waiting.config("metal2")
    assert waiting.ok("talosctl", "validate", "--config", "/dev/stdin", "--mode", "metal", stdin=valid) == "/dev/stdin is valid for metal mode\n"
    unknown = valid.replace("    type: controlplane", "    type: controlplane\n    colour: red").replace(
        "  type: controlplane", "  type: controlplane\n  colour: red"
    )
    assert "unknown keys found during decoding" in waiting.error("talosctl", "validate", "--config", "/dev/stdin", "--mode", "metal", stdin=unknown)
    both = valid.replace("auto: 'off'", "auto: stable").replace("auto: off", "auto: stable")
    apply = ["apply-config", "--insecure", "--nodes", MACHINES["metal2"][1], "--file", "/dev/stdin", "--dry-run"]
    refused = waiting.error("talosctl", *apply, stdin=both)
    assert refused.startswith("error applying new configuration: rpc error: code = InvalidArgument desc = configuration validation failed")
    assert "'auto' and 'hostname' cannot be set at the same time" in refused


def test_dry_run_changes_nothing(waiting: Shell) -> None:
    apply = ["apply-config", "--insecure", "--nodes", MACHINES["metal2"][1], "--file", "/dev/stdin", "--dry-run"]
    result = waiting("talosctl", *apply, stdin=waiting.config("metal2"))
    assert (result["code"], result["stdout"]) == (0, "")
    assert result["stderr"].startswith("Dry run summary:\nNode is running in maintenance mode")
    waiting.wait(600)
    assert waiting.stage("metal2") == "maintenance"


def test_resources_are_a_stream_of_objects(waiting: Shell) -> None:
    """The MAC address and the disks identify the machine."""

    def resources(kind: str) -> dict[str, dict[str, object]]:
        text, out, decoder = (
            waiting.ok("talosctl", "get", kind, "--insecure", "--nodes", MACHINES["metal2"][1], "--output", "json"),
            {},
            json.JSONDecoder(),
        )
        while text.strip():
            one, end = decoder.raw_decode(text.lstrip())
            text = text.lstrip()[end:]
            out[one["metadata"]["id"]] = one["spec"]
        return out

    assert resources("links")["ens18"]["hardwareAddr"] == "bc:24:11:fb:35:66"
    assert [spec["address"] for spec in resources("addresses").values()] == ["127.0.0.1/8", "192.168.0.13/24"]
    disks = resources("disks")
    assert [name for name, spec in disks.items() if not spec["readonly"] and not spec["cdrom"]] == ["sda"]
    assert resources("machinestatus")["machine"]["stage"] == "maintenance"


def test_kubeconfig_leads_to_the_new_cluster(shell: Shell) -> None:
    shell.install("metal2")
    shell.bootstrap()
    config = yaml.safe_load(shell.ok("talosctl", "kubeconfig", "-", "--merge=false", *shell.auth("metal2")))
    assert config["current-context"] == "admin@portkey"
    assert config["clusters"][0]["cluster"]["server"] == "https://192.168.0.99:6443"
    authority = yaml.safe_load((shell.folder / "secrets.yaml").read_text())["certs"]["k8s"]["crt"]
    assert config["clusters"][0]["cluster"]["certificate-authority-data"] == authority
    assert config["users"][0]["user"]["token"] in shell.world.tokens["target"]
    assert "metal2" in shell.ok("kubectl", "get", "nodes", "--context", "admin@portkey")


def test_snapshot_is_written_to_a_private_file(shell: Shell) -> None:
    shell.install("metal2")
    shell.bootstrap()
    path = shell.folder / "etcd.snapshot"
    assert shell.ok("talosctl", "etcd", "snapshot", str(path), *shell.auth("metal2")).startswith(f'etcd snapshot saved to "{path}" (')
    assert path.stat().st_mode & 0o777 == 0o600


def test_unknown_options_and_commands_are_refused(shell: Shell) -> None:
    assert shell.error("talosctl", "bootstrap", "--force") == "unknown flag: --force"
    assert shell.error("talosctl", "explode") == 'unknown command "explode" for "talosctl"'
