"""`migrate status` reads the journal that the writer has written, and decodes only the rows that it shows."""

from dataclasses import asdict, replace
from datetime import UTC, datetime
from pathlib import Path

import pytest

from portkey_migrate.commands.cli import journal_status
from portkey_migrate.commands.cli.main import main
from portkey_migrate.commands.report.drawing import formats
from portkey_migrate.commands.report.drawing.terminal import Terminal
from portkey_migrate.commands.report.status import serving, status_page
from portkey_migrate.core.model import App, Change, Cluster, Node, Phase, PhaseItem, Plan, Ref, Task
from portkey_migrate.core.model.results import ok
from portkey_migrate.journal.read import load
from portkey_migrate.journal.rows import CheckRecord, NewRow
from portkey_migrate.journal.writer import Journal
from portkey_migrate.moves import registry
from portkey_migrate.moves.kinds import lifecycle
from portkey_migrate.moves.methods import METHODS
from tests.commands.report.golden_files import check_golden
from tests.commands.report.recorded_items import recorded_item
from tests.support.fake_clock import ticking_clock
from tests.support.journals import FixedIds

ROWS = (
    "pause-sync:source/vaultwarden",
    "backup-is-real",
    "writer-is-known",
    "confirm",
    "fence-on:source/vaultwarden",
    "source-is-quiet",
    "node-is-responsive",
)
RESULTS = {
    "backup-is-real": ok("restic snapshot 4f3c2a11", snapshot="4f3c2a11"),
    "writer-is-known": ok("only metal0 has the RBD image open", nodes=["metal0"], addresses={"csi-vol-1": "10.0.0.1:0/7"}),
}


GUARANTEE = asdict(METHODS["handover"].guarantee)
RECORDED_EFFECT = {"effect": registry.check_by_id("vm-snapshot-exists").confirms}


def _plan() -> Plan:
    apps = {
        "vaultwarden": App("vaultwarden", "handover", ("vaultwarden",), 180.0, 604_800.0),
        "speedtest": App("speedtest", "stateless", (), 300.0, 60.0),
    }
    items = tuple((PhaseItem(f"app/{name}", "committed"),) for name in apps)
    cluster = Cluster("k3s")
    return Plan("portkey", "UTC", cluster, cluster, {}, apps, {}, (Phase("4-critical", "", items),), {}, "0" * 64, ".")


def _to_prepared(journal: Journal) -> None:
    move = journal.begin(
        "app/vaultwarden",
        leaves="planned",
        reaches="prepared",
        direction="forward",
        method="handover",
        rows=[NewRow("x", {})],
        plan_hash="",
        found={},
        guarantee=GUARANTEE,
    )
    result = ok("4 of 4 VMs have a snapshot", oldest=datetime(2026, 11, 24, 9, 0, tzinfo=UTC))
    journal.record_checks(
        [CheckRecord("app/vaultwarden", "vm-snapshot-exists", result, datetime(2026, 11, 24, 12, 0, tzinfo=UTC), move.id, data=RECORDED_EFFECT)]
    )
    journal.done(journal.rows(move.id)[0], None, ok())
    journal.end_transition(move.id, state="prepared", outcome="done", gate="operator")


@pytest.fixture
def state(folder_in_memory: Path) -> Path:
    """The journal of a command that was killed during an outage. K3s is scaled down, and the node has not answered yet."""
    folder = folder_in_memory / "state"
    clock = ticking_clock(seconds=2)
    with Journal.open(folder, world="lab:7", clock=clock, ids=FixedIds()) as journal:
        journal.seed(_plan(), lifecycle)
        _to_prepared(journal)
        move = journal.begin(
            "app/vaultwarden", leaves="prepared", reaches="quiesced", direction="forward", method="handover",
            rows=[NewRow(name, recorded_item(name)) for name in ROWS], plan_hash="", found={}, guarantee=GUARANTEE,
        )  # fmt: skip
        change = Change(Ref("source", "ResourceQuota", "vaultwarden", "pm-fence"), {"spec.hard.pods": "1000000"}, {"spec.hard.pods": "0"})
        for row in journal.rows(move.id)[:-1]:
            if row.name.startswith("fence-on"):
                journal.record_outage_start(move.id, clock.now())
                journal.done(journal.reply(journal.attempt(row, change, (change.inverse,), "41"), "ok"), change, ok())
            else:
                journal.done(row, None, RESULTS.get(row.name, ok()))
        journal.flush()
    return folder


@pytest.mark.parametrize(("name", "terminal"), [("80", Terminal(80)), ("120", Terminal(120)), ("piped", Terminal())])
def test_status_during_an_outage_matches_its_golden_file(state: Path, monkeypatch: pytest.MonkeyPatch, name: str, terminal: Terminal) -> None:
    monkeypatch.chdir(state.parent)
    text = formats.render(journal_status.read(None, "state", utc=True), "table", terminal)
    check_golden(f"written-{name}.txt", text)


def test_only_rows_that_the_screen_shows_are_decoded(state: Path) -> None:
    """Only apps with data have such rows. A journal can contain a million others."""
    snapshot = load(state, past=True)
    assert snapshot is not None
    assert set(snapshot.past) == {"app/vaultwarden"}
    past = snapshot.past["app/vaultwarden"]
    assert {row.name for row in past.rows} == {"backup-is-real", "writer-is-known", "fence-on:source/vaultwarden", "source-is-quiet"}
    assert [record.check for record in past.check_records] == ["vm-snapshot-exists"]
    assert [move.reaches for move in past.moves] == ["prepared", "quiesced"]
    without_past = load(state)
    assert without_past is not None
    assert dict(without_past.past) == {}


def test_history_since_uses_the_clock_of_the_lab(state: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """The times in a journal of the lab differ from the time of this machine."""
    assert main(["history", "--since", "2h", "--state", str(state)]) == 0
    assert "prepared -> quiesced" in capsys.readouterr().out


def test_status_says_how_to_roll_back_after_k3s_has_ended(folder_in_memory: Path) -> None:
    """K3s has to be started again first. Without its disks, nothing can be rolled back."""
    nodes = {name: Node(name, vm, "controlplane") for name, vm in (("metal0", 106), ("metal1", 107))}
    plan = replace(_plan(), nodes=nodes, tasks={"free": Task("free", "free-k3s-disks")})

    def sentences(subject: str, state: str) -> str:
        with Journal.open(folder_in_memory / "state", world="lab:7", clock=ticking_clock(seconds=2), ids=FixedIds()) as journal:
            journal.seed(plan, lifecycle)
            journal.set_state(subject, state)
        return " ".join(status_page.build(load(folder_in_memory / "state"), state_folder="state/", now=datetime(2026, 11, 25, tzinfo=UTC)).sentences)

    assert "K3s is decommissioned" not in sentences("node/metal1", "joined")
    assert "K3s is decommissioned" not in sentences("node/metal0", "drained")
    assert "first start K3s again: `migrate rollback node metal" in sentences("node/metal0", "joined")
    assert "nothing can be rolled back to K3s" in sentences("task/free", "done")
    snapshot = load(folder_in_memory / "state")
    assert snapshot is not None
    app = next(one for one in snapshot.subjects if one.kind == "app")
    assert serving.rollback_note(snapshot, app, "Talos", None, serving.rollbacks(snapshot, None)[app.id]) == "not possible"
