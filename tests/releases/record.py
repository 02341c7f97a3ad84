"""Records the fixtures of a release: `.venv/bin/python tests/releases/record.py COMMIT [STORY...]`.

It exports the commit and runs each story of `stories.py` with that code, in the lab of that code. The plans must be in `COMMIT/STORY/`.
It writes `COMMIT/names.json` with the names that the release stores, and for each story `recording.tar.xz`:

    requests.jsonl      all that the release has changed in its lab: API calls, commands, and questions that made a person act
    POINT/point.json    the lab's time at a kept point, and the number of requests before it
    POINT/state/        the folder `state/` at that point
    POINT/user/         the operator's home folder, with the key of the journal
    POINT/operator/     files that the lab keeps for the operator, such as the secrets of Talos
"""

import json
import os
import shutil
import sqlite3
import subprocess
import sys
import tarfile
import tempfile
from contextlib import closing
from functools import wraps
from pathlib import Path

HERE = Path(__file__).resolve().parent
WARM_UP_SECONDS = 180.0
#: They are not needed to continue, or the lab writes them itself.
LEFT_OUT = shutil.ignore_patterns("lock", "log.jsonl", "runs", "*-shm", "repository", ".cache")
LIST_NAMES = "import json, stored_names; print(json.dumps(stored_names.stored_names()))"
NEWEST_STEP = 'SELECT name FROM rows WHERE attempt > 0 ORDER BY "transition" DESC, n DESC LIMIT 1'


class Recorder:
    """Writes into the folder `recording`. The lab's process and the operator's both have one, and share only files."""

    def __init__(self, work):
        self.work, self.out = work, work / "recording"
        self.requests, self.wanted = self.out / "requests.jsonl", work / "wanted.json"

    @property
    def lab_folder(self):
        return next((self.work / "tmp").glob("pm-*/kubeconfig")).parent

    def watch_lab(self):
        """Makes the lab of this process report to the recorder."""
        from portkey_migrate.lab.connection.server import CrashPoints  # the module that defines it differs between releases
        from portkey_migrate.lab.machines import person
        from portkey_migrate.lab.world import Simulation

        take_effect, act, point = Simulation.take_effect, person.act, CrashPoints._point

        @wraps(take_effect)  # an event is pickled with the name of its method
        def recorded_effect(world, id_):
            call = world.calls.get(id_)
            is_new = call is not None and changes_the_lab(call) and call.took_effect_at is None
            take_effect(world, id_)
            if is_new and call.took_effect_at is not None and call.response is not None:  # a cluster that is off gives no response
                self.add(world, self.request_of(call))

        def recorded_act(world, question):
            act(world, question)
            self.add(world, {"question": question})

        def kept_point(points, what):
            point(points, what)
            for name, step in json.loads(self.wanted.read_text()).items():
                if what.startswith("after ") and not (self.out / name).exists() and self.newest_step().startswith(step):
                    self.keep(name, points.world.now)

        Simulation.take_effect, person.act, CrashPoints._point = recorded_effect, recorded_act, kept_point

    def request_of(self, call):
        request = call.request
        if call.kind == "run":
            return {"argv": request["argv"], "stdin": request["stdin"], "status": call.response.get("code", 0)}
        sent = {"method": request.method, "target": call.note["target"], "headers": request.headers, "body": request.body.decode()}
        return {"cluster": call.cluster, **sent, "status": call.response.status}

    def add(self, world, request):
        from same_lab import LAB, WORK

        line = json.dumps({"at": world.now, **request}).replace(str(self.lab_folder), LAB).replace(str(self.work), WORK)
        with self.requests.open("a") as file:
            file.write(line + "\n")

    def newest_step(self):
        with closing(sqlite3.connect(f"file:{self.work}/state/journal.db?mode=ro", uri=True)) as db:
            return db.execute(NEWEST_STEP).fetchone()[0]

    def keep(self, name, now):
        """`migrate` has ended or waits for the lab, so the copy is what a kill would leave."""
        for folder in (self.work / "state", self.work / "user", self.lab_folder / "operator"):
            if folder.exists():
                shutil.copytree(folder, self.out / name / folder.name, ignore=LEFT_OUT)
        (self.out / name / "point.json").write_text(json.dumps({"at": now, "requests": len(self.requests.read_text().splitlines())}))


def changes_the_lab(call):
    """A kubeconfig changes no cluster, but the lab knows its context only after it has issued it.

    The lab does not count the Lease of `migrate` as a change, but a journal is refused if its Lease is gone.
    """
    if getattr(call, "aside", False):
        return call.request.method != "GET"
    return call.mutating or (call.kind == "run" and call.request["argv"][:2] == ["talosctl", "kubeconfig"])


def record(story, plan, work):
    """Runs in a process that imports `portkey_migrate` from the exported commit."""
    import same_lab

    from portkey_migrate.commands.rehearsal import processes

    recorder = Recorder(work)
    recorder.out.mkdir()
    recorder.requests.touch()
    shutil.copytree(plan, work / "plan")
    same_lab.seal_journals_of_labs()
    processes.import_modules()

    def make_world():
        world = same_lab.make_world(story.world, plan)
        same_lab.give_addresses(world, story.own_addresses)
        if story.loses_configuration:
            same_lab.lose_first_configuration(world)
        same_lab.break_objects(story.never_up)
        same_lab.fix_durations("high")
        recorder.watch_lab()
        return world

    with processes.lab(make_world, work / "lab", work / "state") as lab:
        lab.ask("advance", seconds=WARM_UP_SECONDS)
        for command in story.commands:
            recorder.wanted.write_text(json.dumps(command.keep_inside))
            lab.ask("advance", seconds=command.wait)
            result = processes.start(command.line.split(), work / "plan", work / "state", lab.path, folder=work / "output").wait()
            missed = [step for name, step in command.keep_inside.items() if not (recorder.out / name).exists()]
            if result.code != command.exit or missed:
                sys.exit(f"`migrate {command.line}` ended with {result.code}. Steps that it has not run: {missed}\n{result.out}{result.err}")
            if command.keep:
                recorder.keep(command.keep, lab.ask("stats")["now"])
    pack(recorder.out, plan)


def record_without_a_lab(plan, work):
    """Like `record`, for CloudNativePG. Its points have only `state/` and `user/`."""
    import same_lab
    from record_cloudnative_pg import write_journal
    from stories import POINTS_OF_CLOUDNATIVE_PG

    same_lab.seal_journals_of_labs()
    for moment in write_journal(shutil.copytree(plan, work / "plan"), work / "state"):
        if name := POINTS_OF_CLOUDNATIVE_PG.get(moment):
            for folder in ("state", "user"):
                shutil.copytree(work / folder, work / "recording" / name / folder, ignore=LEFT_OUT)
    pack(work / "recording", plan)


def pack(recording, plan):
    with tarfile.open(plan / "recording.tar.xz", "w:xz") as archive:
        for path in sorted(recording.iterdir()):
            archive.add(path, path.name, filter=without_owner)


def without_owner(member):
    member.uid = member.gid = member.mtime = 0
    member.uname = member.gname = ""
    return member


def main(commit, *names):
    from stories import CLOUDNATIVE_PG, STORIES

    if work := os.environ.get("RECORD_IN"):
        if names[0] == CLOUDNATIVE_PG:
            record_without_a_lab(HERE / commit / names[0], Path(work))
        else:
            record(STORIES[names[0]], HERE / commit / names[0], Path(work))
        return
    with tempfile.TemporaryDirectory() as code:
        exported = subprocess.run(["git", "archive", commit, "portkey_migrate", "tests"], cwd=HERE.parents[1], check=True, stdout=subprocess.PIPE)
        subprocess.run(["tar", "-x", "-C", code], input=exported.stdout, check=True)
        listed = subprocess.run(
            [sys.executable, "-c", LIST_NAMES], env={"PYTHONPATH": f"{code}:{HERE}"}, cwd=code, check=True, stdout=subprocess.PIPE
        )
        lines = (f"{json.dumps(what)}: {json.dumps(parts)}" for what, parts in sorted(json.loads(listed.stdout).items()))
        (HERE / commit / "names.json").write_text("{\n" + ",\n".join(lines) + "\n}\n")
        for name in names or [name for name in (*STORIES, CLOUDNATIVE_PG) if (HERE / commit / name).is_dir()]:
            with tempfile.TemporaryDirectory() as work:
                for folder in ("user", "tmp"):
                    Path(work, folder).mkdir()
                env = {"PATH": os.environ["PATH"], "PYTHONPATH": code, "RECORD_IN": work, "HOME": f"{work}/user", "TMPDIR": str(Path(work, "tmp"))}
                subprocess.run([sys.executable, __file__, commit, name], env=env, cwd=work, check=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
