"""Records the fixtures of release 90853d10: `.venv/bin/python tests/releases/record_90853d10.py [interface | STORY]...`.

It exports the commit and runs that code in the lab of that code, whose modules have other names than `record.py` expects. It writes into `90853d10/`:

    interface.json            the commands, options, keys and names of the release, and the exit status and output keys of a migration
    STORY/recording.tar.xz    as `record.py` describes it. The release has no seals, so there is no key
"""

import json
import os
import shutil
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

from record import Recorder, without_owner

HERE = Path(__file__).resolve().parent
COMMIT = "90853d10"
FIXTURES = HERE / COMMIT
WARM_UP, WEEK = 180, 7 * 86400
MIGRATE = (sys.executable, "-c", "import sys; from portkey_migrate.cli import main; sys.exit(main())")

SCREENS = ("status", "report", "history", "plan")
#: Commands with the shipped plan. A number lets that many seconds pass.
MIGRATION = (
    WARM_UP,
    "lint",
    "graph",
    "graph app vaultwarden",
    "preflight app vaultwarden",
    "advance app vaultwarden",
    "advance app no-such-app",
    "advance task install-cilium",
    "advance phase 0-ready",
    "advance app speedtest",
    "advance app speedtest",
    "plan app vaultwarden",
    "advance app vaultwarden",
    "advance app vaultwarden --to transferred",
    *SCREENS,
    "advance app vaultwarden",
    "rollback app vaultwarden --dry-run",
    WEEK,
    "advance app vaultwarden",
    "rollback app speedtest",
    *SCREENS,
    "history app vaultwarden",
    "rollback all",
)
REHEARSALS = (
    "rehearse app speedtest --to prepared --fault late-twin@2",
    "rehearse app speedtest --with hold-not-tolerated",
    "rehearse app speedtest --rollback-at prepared",
)


def names():
    from portkey_migrate import checks, errors
    from portkey_migrate.lab import faults, situations, worlds
    from portkey_migrate.plan import rules
    from portkey_migrate.recipes import notbuilt
    from portkey_migrate.systems import settings

    sides = [f"{side}.{key}" for side in settings.SIDES for key in settings._OF_A_SIDE]
    return {
        "checks": {*checks.registry(), *notbuilt.NOT_BUILT_CHECKS},
        "tasks": notbuilt.NOT_BUILT_TASKS,
        "methods": {"stateless", *notbuilt.NOT_BUILT_METHODS},
        "warnings": rules.RULES,
        "settings": [*sides, *(f"proxmox.{key}" for key in settings._OF_PROXMOX), "ceph.rbd", "ceph.ceph"],
        "scenarios": situations.names(),
        "faults": faults.FAULTS,
        "worlds": worlds.names(),
        "errors": {f"{error.code} {error.exit}" for error in vars(errors).values() if isinstance(error, type) and hasattr(error, "code")},
    }


def record_interface(work):
    import interface

    from portkey_migrate.lab import worlds
    from portkey_migrate.rehearse import processes

    shutil.copytree(FIXTURES / "shipped", work / "plan")
    known_keys = set()

    def outcome(line, status, stdout, stderr):
        """Each key is listed with the first command that prints it."""
        keys = interface.output_keys(stdout, stderr) - known_keys
        known_keys.update(keys)
        return {"command": line, "status": status, "keys": sorted(keys)}

    migration, rehearsals = [], []
    processes.warm()
    with processes.lab(lambda: worlds.make("portkey", 1), work / "lab", work / "state") as lab:
        for line in MIGRATION:
            if isinstance(line, int):
                lab.ask("advance", seconds=line)
                migration.append({"wait": line})
                continue
            command = f"{line} -o json{' --events jsonl' if line.startswith(('advance', 'rollback')) else ''}"
            result = processes.start(command.split(), work / "plan", work / "state", lab.path, into=work / "output").wait()
            migration.append(outcome(command, result.code, result.out, result.err))
    for line in REHEARSALS:
        result = subprocess.run([*MIGRATE, *line.split(), "-o", "json"], cwd=work / "plan", capture_output=True, text=True, check=False)
        rehearsals.append(outcome(f"{line} -o json", result.returncode, result.stdout, result.stderr))
    lists = {"commands": interface.command_lines(), "plan keys": interface.plan_keys(), **names()}
    content = {**{name: sorted(values) for name, values in lists.items()}, "migration": migration, "rehearsals": rehearsals}
    (FIXTURES / "interface.json").write_text(json.dumps(content, indent=1) + "\n")


def import_under_names_of_today():
    """Lets `same_lab.py` find the classes of the release."""
    from portkey_migrate import journal
    from portkey_migrate.lab import store, world

    sys.modules["portkey_migrate.lab.objects.store"], journal.trust, world.Simulation = store, None, world.World


class StoryRecorder(Recorder):
    def watch_lab(self):
        from portkey_migrate.lab.world import World

        land = World.land

        def recorded_effect(world, id_):
            call = world.calls.get(id_)
            is_new = call is not None and call.mutating and call.landed_at is None
            land(world, id_)
            if is_new:
                self.add(world, self.request_of(call))
                name, step = json.loads(self.wanted.read_text())
                if name and not (self.out / name).exists() and self.newest_step().startswith(step):
                    self.keep(name, world.now)

        World.land = recorded_effect

    @property
    def lab_folder(self):
        return self.work / "lab"

    def keep(self, name, now):
        super().keep(name, now)
        for file in ("kubeconfig", "proxmox-token", "settings.yaml"):  # the lab of the release writes them into state/
            (self.out / name / "state" / file).unlink()


def record_story(name, work):
    import_under_names_of_today()
    import same_lab
    from stories import STORIES

    from portkey_migrate.rehearse import processes

    recorder, plan = StoryRecorder(work), FIXTURES / name
    recorder.out.mkdir()
    recorder.requests.touch()

    def make_world():
        world = same_lab.make_world(STORIES[name].world, plan)
        same_lab.fix_durations("high")
        recorder.watch_lab()
        return world

    processes.warm()
    with processes.lab(make_world, work / "lab", work / "state") as lab:
        lab.ask("advance", seconds=WARM_UP)
        for command in STORIES[name].commands:
            recorder.wanted.write_text(json.dumps(command.keep_inside))
            lab.ask("advance", seconds=command.wait)
            result = processes.start(command.line.split(), plan, work / "state", lab.path, into=work / "output").wait()
            if result.code or not (recorder.out / command.keep_inside[0]).exists():
                sys.exit(f"`migrate {command.line}` failed, or has no step {command.keep_inside[1]!r}:\n{result.out}{result.err}")
            if command.keep:
                recorder.keep(command.keep, lab.ask("stats")["now"])
    with tarfile.open(plan / "recording.tar.xz", "w:xz") as archive:
        for path in sorted(recorder.out.iterdir()):
            archive.add(path, path.name, filter=without_owner)


def main(*parts):
    if work := os.environ.get("RECORD_IN"):
        if parts == ("interface",):
            record_interface(Path(work))
        else:
            record_story(parts[0], Path(work))
        return
    with tempfile.TemporaryDirectory() as code:
        exported = subprocess.run(["git", "archive", COMMIT, "portkey_migrate"], cwd=HERE.parents[1], check=True, stdout=subprocess.PIPE)
        subprocess.run(["tar", "-x", "-C", code], input=exported.stdout, check=True)
        for part in parts or ("interface", "no-data", "ceph", "rollback"):
            with tempfile.TemporaryDirectory() as work:
                for folder in ("user", "labs"):
                    Path(work, folder).mkdir()
                env = {"PATH": os.environ["PATH"], "PYTHONPATH": code, "RECORD_IN": work, "HOME": f"{work}/user", "TMPDIR": f"{work}/labs"}
                subprocess.run([sys.executable, __file__, part], env=env, cwd=work, check=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
