"""The plan in phases/, and functions that read a plan."""

import json
from collections.abc import Callable, Mapping
from pathlib import Path

import pytest
import yaml

from portkey_migrate.commands.cli import paths
from portkey_migrate.core.errors import NoPlan
from portkey_migrate.core.model import Plan
from portkey_migrate.core.plan import jsonschema
from portkey_migrate.core.plan.jsonschema import schema
from portkey_migrate.core.plan.loader import load
from portkey_migrate.core.plan.names import Names
from portkey_migrate.core.plan.rules import lint

Files = Mapping[str, str | bytes | None]
Write = Callable[[Files], Path]
LoadPlan = Callable[[Files], Plan]

REPOSITORY = Path(__file__).parents[3]


def test_shipped_plan_has_these_phases(shipped: Plan) -> None:
    """They are in the order of their numbers."""
    assert [phase.name for phase in shipped.phases] == [
        "0-ready",
        "1-bootstrap-talos",
        "2-platform-and-first-apps",
        "3-metal1",
        "4-critical-apps-and-metal0",
        "5-cleanup",
    ]


def test_each_app_is_in_a_phase_and_lint_reports_only_known_warnings(shipped: Plan) -> None:
    rules = {warning.rule for warning in lint(shipped)}
    assert rules == {"documents-agree", "pods-and-services-are-apart", "etcd-outlives-a-member"}
    assert all(shipped.phase_of(f"app/{name}") for name in shipped.apps)


def test_speedtest_and_vaultwarden_have_these_settings(shipped: Plan) -> None:
    speedtest, vaultwarden = shipped.apps["speedtest"], shipped.apps["vaultwarden"]
    assert (speedtest.method, speedtest.http, speedtest.outage, speedtest.soak, speedtest.needs) == ("stateless", "/", 300, 172_800, ())
    assert vaultwarden.window is not None
    assert (vaultwarden.method, vaultwarden.outage, vaultwarden.soak, vaultwarden.http, vaultwarden.window.text) == (
        "handover",
        180,
        604_800,
        "/alive",
        "Sat 14:00-18:00",
    )
    assert [(need.subject, need.state) for need in vaultwarden.needs] == [("task/vm-snapshots", "done")]
    assert shipped.phase_of("app/speedtest") == "2-platform-and-first-apps"


def test_last_server_moves_after_all_apps(shipped: Plan) -> None:
    """The K3s cluster does not exist without metal0."""
    order = shipped.subjects()
    assert all(order.index(f"app/{name}") < order.index("node/metal0") for name in shipped.apps)


def test_position_of_an_entry_is_known(shipped: Plan) -> None:
    """Messages contain the file and the line."""
    line = int(shipped.apps["vaultwarden"].where.rsplit(":", 1)[1])
    assert (REPOSITORY / "phases" / "apps.yaml").read_text().splitlines()[line - 1].strip() == "vaultwarden:"


def test_small_plan_contains_two_apps_and_a_question(two_apps: Plan) -> None:
    assert two_apps.subjects() == ["phase/1-first", "task/users-are-informed", "app/alpha", "phase/2-second", "app/beta"]


def test_hash_depends_on_the_contents_of_the_files(load_plan: LoadPlan) -> None:
    """Also on a comment."""
    assert load_plan({}).hash == load_plan({}).hash
    assert load_plan({}).hash != load_plan({"1-first.yaml": "# said\ngoal: g\ndo: [{app: alpha}, {app: beta}]\n"}).hash


def test_phase_can_accept_a_warning(load_plan: LoadPlan) -> None:
    """It contains the name of the rule and a reason."""
    phase = "goal: g\ndo: [{app: alpha}]\n"
    assert [warning.rule for warning in lint(load_plan({"1-first.yaml": phase}))] == ["every-app-has-its-turn"]
    assert lint(load_plan({"1-first.yaml": phase + "accept: {every-app-has-its-turn: 'beta stays; decided by us'}\n"})) == []


def test_nearest_parent_folder_with_a_plan_is_used(write: Write, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """If there is none, the error names the folder where the search began."""
    home = write({})
    subfolder = home / "a" / "b"
    subfolder.mkdir(parents=True)
    monkeypatch.chdir(subfolder)
    assert paths.home(None) == home
    monkeypatch.chdir(tmp_path)
    with pytest.raises(NoPlan) as caught:
        paths.home(None)
    assert str(tmp_path) in caught.value.why


def test_schema_in_docs_is_up_to_date() -> None:
    """`make docs` updates it."""
    assert (REPOSITORY / "docs" / "plan.schema.json").read_text() == jsonschema.text()


def test_schema_contains_exactly_these_keys() -> None:
    defs = schema()["$defs"]
    assert set(defs["AppEntry"]["properties"]) == {
        "method", "members", "outage", "soak", "http", "window", "tell", "silent-node", "needs", "snapshot", "installed", "usb",
        "while-stopped", "count", "leave-behind", "select", "volumes", "concurrent-shares", "called", "databases", "stop", "keep-replaced-in",
        "accept-lost-acls", "trial", "in-memory", "after-start", "data-on",
    }  # fmt: skip
    assert defs["AppEntry"]["additionalProperties"] is False
    assert set(defs["phase"]["properties"]) == {"goal", "needs", "do", "done-when", "soak", "accept"}
    json.dumps(defs)


def test_folder_without_a_plan_is_an_error(tmp_path: Path) -> None:
    with pytest.raises(NoPlan):
        load(tmp_path, Names(frozenset(), frozenset(), frozenset()))


def test_control_planes_serve_the_admission_policies_of_volsync(shipped: Plan) -> None:
    for node in (node for node in shipped.nodes.values() if node.becomes == "controlplane"):
        patches = [document for file in node.machine.patches for document in yaml.safe_load_all(Path(shipped.home, file).read_text())]
        servers = [patch.get("cluster", {}).get("apiServer", {}) for patch in patches]
        arguments = {key: value for server in servers for key, value in server.get("extraArgs", {}).items()}
        assert "MutatingAdmissionPolicy=true" in arguments.get("feature-gates", ""), node.name
        assert "admissionregistration.k8s.io/v1alpha1=true" in arguments.get("runtime-config", ""), node.name
