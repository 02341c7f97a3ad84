"""`migrate graph` shows the guards on the arrows."""

import re

import pytest

from portkey_migrate.commands.cli.main import main


@pytest.fixture
def graph(repo, tmp_path, capsys):
    def draw(*subject):
        assert main(["graph", *subject, "-C", str(repo), "--state", str(tmp_path / "state")]) == 0
        return capsys.readouterr().out

    return draw


def guards(diagram, source, dest):
    """The words in the box on this arrow."""
    assert f"{source} --> to_{dest}\n" in diagram
    assert f"to_{dest} --> {dest}\n" in diagram
    return set(re.findall(r"[a-z0-9-]+", " ".join(re.findall(rf" to_{dest} : (.*)", diagram))))


def test_backup_and_vm_snapshot_are_on_the_arrows(graph):
    assert {"needs-are-met", "backup-is-fresh", "vm-snapshot-is-fresh"} <= guards(graph("app"), "planned", "prepared")
    assert {"window-is-open", "backup-is-fresh"} <= guards(graph("app"), "prepared", "quiesced")
    assert "vm-snapshot-exists" in guards(graph("node"), "k3s", "drained")


def test_subject_has_only_the_guards_of_its_method(graph):
    stateless, with_data = graph("app", "speedtest"), graph("app", "vaultwarden")
    assert "backup-is-fresh" not in stateless
    assert "source-is-serving" in guards(stateless, "started", "routed")
    assert "started --> routed : advance\n" in with_data
    assert "class planned current" in with_data


def test_task_shows_the_checks_of_its_recipe(graph):
    assert "free-k3s-disks: everything-has-moved, no-name-ends-with-k3s,\n" in graph("task")
    one_task = graph("task", "bootstrap-etcd")
    assert "talos-is-not-bootstrapped" in one_task
    assert "everything-has-moved" not in one_task


def test_all_diagrams_fit_a_terminal(graph):
    assert max(map(len, graph().splitlines())) <= 80
