"""The log of commands that use Kubernetes, Proxmox and programs, in `state/log.jsonl` and with `--verbose`."""

import json

import pytest

from portkey_migrate.journal.queries import ReadOnlyJournal
from tests.support.lab_operator import canary, lab_operator

pytestmark = pytest.mark.world("fork", "subprocess", "sleep")


def test_each_attempt_and_its_request_are_logged_without_a_secret(tmp_path):
    with lab_operator(tmp_path) as operator:
        quiet = operator.run_command("advance", "task", "vm-snapshots", "--confirm", "portkey")
        verbose = operator.run_command("advance", "app", "vaultwarden", "-y", "--verbose")
        assert (quiet.code, verbose.code) == (0, 0), verbose.err
        lines = [json.loads(line) for line in (operator.state / "log.jsonl").read_text().splitlines()]
        journal = ReadOnlyJournal(operator.state)
        recorded = {
            (transition.subject, transition.id, row.name, attempt + 1)
            for subject in journal.subjects()
            for transition in journal.transitions(subject.id)
            for row in journal.rows(transition.id)
            for attempt in range(row.attempt)
        }
        assert operator.leaks(canary("portkey")) == []

    def bound(selected):
        return {(line["subject"], line["transition"], line["step"], line["attempt"]) for line in selected if line.get("attempt")}

    requests = [line for line in lines if line["event"] == "request"]
    assert recorded == bound(line for line in lines if line["event"] == "attempt")
    assert recorded == bound(line for line in requests if line.get("method") not in ("GET", "WATCH"))
    assert {"kubernetes", "proxmox", "command"} <= {line["system"] for line in requests}
    assert set(next(line for line in lines if line["event"] == "step")) >= {"at", "subject", "name", "verdict", "why", "took", "attempt"}
    assert " request " not in quiet.err
    assert " request subject=app/vaultwarden transition=2 step=" in verbose.err
    assert " request " not in verbose.out
