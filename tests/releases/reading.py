"""Reads all that a journal of a release contains."""

import json
from dataclasses import asdict

from portkey_migrate.commands.cli.main import main
from portkey_migrate.core.model.stored_values import decode
from portkey_migrate.journal import read, seal
from portkey_migrate.moves import kinds, registry
from portkey_migrate.moves.earlier_releases.inventories import DROPPED
from portkey_migrate.moves.recorded import stored_items
from portkey_migrate.moves.rollback import written
from portkey_migrate.systems.talos.configuration import Setup
from tests.releases import replay

RECORDS_OF_NO_CHECK = (written.NAME, "downtime-was-interrupted")
#: A run of CI has no time for all of these journals, so `make test-lab SUITE=moves` reads them.
READ_WITH_THE_MOVES = [
    point
    for point in replay.points()
    if point.release in ("92156944", "fefa409d", "1ea84a22", "723e3c26", "9ab15901", "cc16e7d0") and point.name not in ("downtime", "installed")
]


def files_of(state):
    """Without the files that SQLite creates for a reader."""
    return {path.name: path.read_bytes() for path in state.iterdir() if path.is_file() and path.stat().st_size and not path.name.endswith("-shm")}


def is_part_of(stored, decoded):
    """Whether all stored values were decoded. Fields that were added since have their defaults, and those that say nothing any more are gone."""
    if isinstance(stored, dict):
        kept = (key for key, value in stored.items() if key not in DROPPED.values() and (value or key not in ("called", "calls")))
        return all(key in decoded and is_part_of(stored[key], decoded[key]) for key in kept)
    if isinstance(stored, list):
        return len(stored) == len(decoded) and all(map(is_part_of, stored, decoded, strict=True))
    return stored == decoded


def check_reading(point, tmp_path, monkeypatch, capsys):
    state = replay.unpack(point, tmp_path, monkeypatch)
    before, folders = files_of(state), ["-C", str(tmp_path / "plan"), "--state", str(state)]
    documents = {}
    for verb in ("status", "history", "report"):
        assert main([verb, *folders]) == 0, capsys.readouterr()
        assert "not trusted" not in "".join(capsys.readouterr())
        assert main([verb, *folders, "-o", "json"]) == 0
        documents[verb] = json.loads(capsys.readouterr().out)
    entries = read.history(state)
    assert len(documents["history"]["entries"]) == len(entries) > 0
    moves = [entry for entry in documents["history"]["entries"] if entry["transition"]]
    if any(entry.check_records for entry in entries):  # the journals with CloudNativePG were recorded without checks
        assert all(move["answers"] for move in moves if (move["transition"]["leaves"], move["transition"]["reaches"]) == ("planned", "prepared"))
    for entry in entries:
        for record in entry.check_records:
            assert record.check in RECORDS_OF_NO_CHECK or registry.check_by_id(record.check)
            assert record.result.verdict
        if entry.move is None:
            continue
        inventory = kinds.by_name(entry.subject.partition("/")[0]).restore(entry.move.transition.found)
        assert is_part_of(entry.move.transition.found, asdict(inventory) if inventory else {})
        for row in entry.move.rows:
            item = stored_items.from_data(row.item)
            assert item.name == row.name.partition("#")[0]
            assert all(change.ref.system for change in (*row.undo, *filter(None, [row.change])))
            assert (row.result is None) == (row.done_at is None)
            if row.change and (setup := row.change.sent_only.get("setup")):
                assert is_part_of(setup, asdict(decode(Setup, setup)))
    assert seal.refuse_untrusted(state) is not None
    assert files_of(state) == before
