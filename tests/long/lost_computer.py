"""Loses the operator's computer at every crash point of a move and of its rollback, for `make test-lab SUITE=crash`.

A second operator restores the journal from the clusters. In one run they finish the move and then roll it back, in another they only roll back.
Without the journal, all crash points between two changes of the simulation are alike. So the one after each change stands for them.
"""

import json
import re
from collections.abc import Iterator
from pathlib import Path

from portkey_migrate.commands.rehearsal import crash_points, processes, run, subjects
from portkey_migrate.commands.rehearsal.run import RehearsalRequest, RunningRehearsal
from portkey_migrate.commands.rehearsal.sampling import Sample
from portkey_migrate.commands.session.plan_files import load_plan
from portkey_migrate.core.cluster.names import MARK
from portkey_migrate.core.model import API_VERSION
from portkey_migrate.core.syncing import replace_file
from portkey_migrate.journal.encryption import CopyKey, repository_password
from portkey_migrate.journal.queries import ReadOnlyJournal

PASSPHRASE = "only for the lab"
#: A key whose passphrase has the least work factor of scrypt. With the usual one, each restore would take a second longer.
_IDENTITY = """\
-----BEGIN AGE ENCRYPTED FILE-----
YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IHNjcnlwdCB3VHA1OXAwT0FOb0xoZWxv
clRRUGZRIDEKZGJxVnZkUDR1OUdJMXBMd1hpdThsSmNjQW5LbE8rRnBwUWw1VEJZ
Tlc1RQotLS0gTkpEUllwdWdpcVVQOGh0cWJtVmNKS0NPSElWeG1sWXpEcE05RURN
WWttbwo9pgvQjW48257XgpMHA1Hg/WZ5Bv4/MGnEXhpis76aWsEvNgStVuaChrbD
vVbuYA14xW8Rmd9K/IZaUs5NbmWljnZnkkHrOnr2oyr9IWRvPpCmnE9YQtZ5VEeB
BH74UYHvUjt35gOgzbsa9w==
-----END AGE ENCRYPTED FILE-----
"""
_RECIPIENT = "age1nhpxensn6c2t0q9a370rxpdygs0peggpqf3qz9npz29rgfavne0q5fmdrc"
#: By the way of its volume: an app, and its world.
WAYS = {"rebind": ("app/vaultwarden", "portkey"), "copy": ("app/notes", "attic")}
ENDINGS = ("finish", "roll back")
SAMPLED_POINTS = 2
_UNTIL_RESTORE = 600.0  # seconds
#: The second operator comes too late for the limit of the downtime.
_EXPECTED = re.compile(r"the longest outage of|other apps could not reach")
#: A copy can have an attempt without a reply. Its rollback leaves this annotation (docs/decisions/0040).
_MARK = f"metadata.annotations.{MARK}"


def lab_key() -> CopyKey:
    return CopyKey(_IDENTITY, _RECIPIENT, repository_password(PASSPHRASE))


def give_key(lab: processes.Lab, plan: str) -> None:
    """Sets the passphrase, as `migrate state backup` does. From now on, each write of a copy is a crash point."""
    lab.ask("trace-journal-copies")
    lab_key().save(Path(lab.path).with_name("operator") / plan)


def passphrase_option(folder: Path) -> tuple[str, str]:
    replace_file(folder / "passphrase", PASSPHRASE.encode())
    return "--passphrase-from", f"file:{folder / 'passphrase'}"


def lose_everywhere(way: str, home: Path, scratch: Path, sample: Sample, point: str = "") -> tuple[int, list[str]]:
    """The number of crash points, and what went wrong. `way`: one of `WAYS`. `point`: the number of the only one to try."""
    request = RehearsalRequest(WAYS[way][0], 1, WAYS[way][1])
    home = _plan_with_copy(scratch / "home") if way == "copy" else home
    points = _record(request, home, scratch)
    if point:
        points = [(n, what) for n, what in points if n == int(point)]
    points = sample.choose(points, SAMPLED_POINTS, f"lost {way}", kind=lambda one: "secrets" in one[1])
    errors = [
        f"POINT={n} ({what}), {ending}: {error}"
        for n, what in points
        for ending in ENDINGS
        if (error := next(_restore_and_end(request, home, scratch, scratch / "points" / f"{n:04d}", ending), ""))
    ]
    return len(points), errors if points else ["there is no such crash point"]


def _plan_with_copy(folder: Path) -> Path:
    """The example plan has no app that is copied."""
    cluster = {"gitops": "flux", "ingress": "traefik", "volumes": "local-path"}
    files = {
        "migration": {
            "schema": API_VERSION,
            "name": "attic",
            "timezone": "UTC",
            "source": {"kind": "k3s", **cluster},
            "target": {"kind": "talos", **cluster},
        },
        "apps": {
            "apps": {name: {"method": "copy" if name == "notes" else "stateless", "soak": "1h"} for name in ("blog", "feeds", "notes", "photos")}
        },
        "1-apps": {"goal": "The apps have moved", "do": [{"app": name} for name in ("blog", "feeds", "notes", "photos")]},
    }
    (folder / "phases").mkdir(parents=True)
    for name, content in files.items():
        (folder / "phases" / f"{name}.yaml").write_text(json.dumps(content), encoding="utf-8")  # JSON is YAML
    return folder


def _record(request: RehearsalRequest, home: Path, scratch: Path) -> list[tuple[int, str]]:
    """Moves the app to its last gate and back. Saves the simulation before that, and at each crash point."""
    request = RehearsalRequest(request.subject, request.seed, request.world, rollback_at=subjects.lifecycle(request.subject).gates[-1], draws=False)
    with run.start_rehearsal(request, home, scratch / "state", scratch) as rehearsal:
        give_key(rehearsal.lab, rehearsal.plan.name)

        def begin() -> None:
            rehearsal.lab.ask("advance", seconds=run.SETTLE_SECONDS)
            rehearsal.lab.ask("save", path=str(scratch / "original"), state=False)
            rehearsal.lab.ask("record", dir=str(scratch / "points"))

        rehearsal.before_subject = begin
        run.run_commands(rehearsal)
        if failures := [*rehearsal.blocked_by, *(result.error.get("what") or result.err for result in run.unexpected_failures(rehearsal))]:
            raise processes.LabEnded(f"{request.subject} does not move with copies of the journal", why=str(failures[0]))
        points = [(int(point["n"]), str(point["what"])) for point in rehearsal.lab.ask("points")]
    return [(n, what) for n, what in points if what.startswith("after ") and (scratch / "points" / f"{n:04d}").exists()]


def _restore_and_end(request: RehearsalRequest, home: Path, scratch: Path, point: Path, ending: str) -> Iterator[str]:
    """What is wrong. The new computer has the plan and the kubeconfigs, and nothing else."""
    from portkey_migrate.lab import copies

    folder, subject, life = scratch / "second", request.subject, subjects.lifecycle(request.subject)
    state, typed = run.empty_journal_folder(folder / "state"), subject.split("/", 1)
    with processes.lab(lambda: copies.load(point), folder, state) as lab:
        rehearsal = RunningRehearsal(request, load_plan(home), home, state, folder, lab)
        lab.ask("advance", seconds=_UNTIL_RESTORE)
        yield from _failure(restored := rehearsal.run_command("state", "restore", *passphrase_option(folder)))
        journal = ReadOnlyJournal(state)
        is_in_doubt = any(row.in_doubt for move in journal.open_transitions() for row in journal.rows(move.id))
        if ending == ENDINGS[0]:
            if "Repeat it after the restore" in " ".join(restored.err.split()):
                yield from _failure(rehearsal.run_command("rollback", *typed))
            if subject in subjects.moving_subjects(state):
                result = rehearsal.run_command("advance", *typed)
                yield from _failure(result) if result.code != run.ROLLED_BACK and result.error.get("code") != run.OUTSIDE_WINDOW else ()
            soak = life.soaks[0]
            if not life.reached(rehearsal.state_of(subject), soak) and not rehearsal.advance(subject, soak):
                yield from _failure(rehearsal.commands[-1])
            yield from _judged(rehearsal, "target")
        yield from _failure(rehearsal.run_command("rollback", *typed))
        yield from _judged(rehearsal, "source")
        yield from _failure(rehearsal.run_command("rollback", *typed, "--to", life.first))
        yield from _judged(rehearsal, "source")
        mark = _MARK if is_in_doubt else None
        if ending == ENDINGS[1] and (differences := crash_points.unexpected_differences(lab, scratch / "original", except_field=mark)):
            yield f"the clusters are not as before the move: {differences}"


def _failure(result: processes.CommandResult) -> Iterator[str]:
    if result.code != 0:
        yield f"`migrate {' '.join(result.argv[:3])}` exited with {result.code}: {result.error.get('what') or result.err[-400:]}"


def _judged(rehearsal: RunningRehearsal, side: str) -> Iterator[str]:
    rehearsal.lab.ask("advance", seconds=run.SETTLE_SECONDS)
    verdict = rehearsal.lab.ask("verdict", request={"apps": run.apps_to_judge(rehearsal)})
    yield from (reason for reason in verdict["reasons"] if not _EXPECTED.match(reason))
    if (serves := next(app["serves"] for app in verdict["apps"] if f"app/{app['name']}" == rehearsal.request.subject)) != side:
        yield f"it is served by {serves}, expected {side}"
