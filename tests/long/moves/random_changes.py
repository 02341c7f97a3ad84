"""One seeded story: an app moves, its owner changes either cluster between the commands, and then rolls back or finishes.

The story remembers what the owner has set. It judges by that, by the lab's count of writes, and by what the commands have printed.
"""

import base64
import random
import shutil
import sys
from functools import partial

import pytest
import yaml

from portkey_migrate.lab.connection import client
from tests.long.moves.owner import K3S, TALOS, owner_of
from tests.support.lab_operator import REPO

PROMPT = "<the name of the plan is typed>"
#: Each setting, by the words with which a command has to name it.
SECRET, CONFIG_MAP, VARIABLE, IMAGE = "login", "theme", "Deployment", "image"
LARGER_CLAIM = "notes-large"
IMAGES = [f"ghcr.io/home/notes:2.{n}" for n in range(30)]


class Story:
    def __init__(self, owner, seed):
        self.owner, self.random = owner, random.Random(seed)  # noqa: S311 (a seed repeats a story)
        self.settings = {}  # (cluster, setting) → the last value that the owner has given it
        self.remedies = {}  # the name of something that can refuse a command → what removes it
        self.named = ""  # what was printed before a typed confirmation
        self.lost_by_owner = 0  # writes
        self.log = []

    def run(self, command):
        code, said = self.owner.migrate(command)
        result = self.owner.operator.results[-1]
        self.named += "".join("".join(text.rpartition(PROMPT)[:2]) for text in (result.out, result.err))
        self.log.append(f"migrate {command}: exit {code}")
        return code, said

    def succeed(self, command):
        """A refusal has to come before any downtime, and to name something that the owner can remove."""
        down = self.owner.seen_by_users()["outage_seconds"]
        while (result := self.run(f"{command} -y"))[0]:
            causes = [name for name in self.remedies if name in result[1]]
            assert (result[0], bool(causes), self.owner.seen_by_users()["outage_seconds"]) == (3, True, down), (self.log, result[1])
            for name in causes:
                self.remedies.pop(name)()
            self.owner.operator.wait(60)

    # ---- changes ----

    def read(self, side, setting):
        if setting == SECRET:
            return base64.b64decode(self.owner.get(side, "Secret", SECRET)["data"]["PASSWORD"]).decode()
        if setting == CONFIG_MAP:
            return self.owner.get(side, "ConfigMap", CONFIG_MAP)["data"]["COLOUR"]
        container = self.owner.pod(side)["containers"][0]
        return container["image"].partition("@")[0] if setting == IMAGE else container["env"][0]["value"]

    def write(self, setting, *sides):
        value = IMAGES[len(self.log)] if setting == IMAGE else f"chosen-value-{len(self.log)}"
        self.log.append(f"{setting} is {value} on {sides}")
        for side in sides:
            self.settings[side, setting] = value
            if setting == SECRET:
                self.owner.patch(side, "Secret", SECRET, data={"PASSWORD": base64.b64encode(value.encode()).decode()})
            elif setting == CONFIG_MAP:
                self.owner.patch(side, "ConfigMap", CONFIG_MAP, data={"COLOUR": value})
            else:
                self.owner.change_container(side, **({"image": value} if setting == IMAGE else {"env": [{"name": "LEVEL", "value": value}]}))

    def replace_claim(self):
        if self.owner.get(TALOS, "PersistentVolumeClaim", LARGER_CLAIM) is None:
            self.log.append("a larger claim on Talos")
            spec = {"accessModes": ["ReadWriteOnce"], "storageClassName": "local-path", "resources": {"requests": {"storage": "5Gi"}}}
            self.owner.create(TALOS, "PersistentVolumeClaim", LARGER_CLAIM, spec=spec)
            self.owner.change_pod(TALOS, volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": LARGER_CLAIM}}])

    def add_user(self):
        side, kind, name = self.random.choice((K3S, TALOS)), self.random.choice(("Deployment", "CronJob")), f"reader{len(self.log):02}"
        self.log.append(f"{kind} {name} on the {side}")
        self.owner.add_user_of_claim(side, kind, name)
        self.remedies[name] = partial(self.owner.delete, side, kind, name)

    def taint_k3s(self):
        self.log.append("a taint on K3s")
        self.owner.patch(K3S, "Node", "attic", spec={"taints": [{"key": "retired", "effect": "NoSchedule"}]})
        self.remedies["retired"] = partial(self.owner.patch, K3S, "Node", "attic", spec={"taints": []})

    def change_something(self):
        changes = [partial(self.write, setting, side) for setting in (SECRET, CONFIG_MAP, VARIABLE) for side in (K3S, TALOS, TALOS)]
        changes += [partial(self.write, IMAGE, TALOS), self.replace_claim, self.replace_claim, self.add_user, self.add_user, self.taint_k3s]
        self.random.choice(changes)()
        self.owner.operator.wait(120)

    # ---- the story ----

    def move(self, *, with_changes):
        owner = self.owner
        owner.create(K3S, "Secret", SECRET, type="Opaque", data={"PASSWORD": "Zmlyc3Q="})
        owner.create(K3S, "ConfigMap", CONFIG_MAP, data={"COLOUR": "blue"})
        reads = [{"secretRef": {"name": SECRET}}, {"configMapRef": {"name": CONFIG_MAP}}]
        owner.change_container(K3S, envFrom=reads, env=[{"name": "LEVEL", "value": "info"}])
        owner.operator.wait(120)
        self.succeed("advance app notes --to prepared")
        if with_changes and self.random.random() < 0.3:
            setting = self.random.choice((SECRET, CONFIG_MAP))
            self.write(setting, K3S)
            self.remedies[setting] = partial(self.succeed, "rollback app notes --to planned")
        self.succeed("advance app notes --to protected")
        assert self.losses(TALOS) == [], self.log
        self.settings, self.remedies, self.named = {}, {}, ""

    def tell(self, end, *, with_changes):
        self.move(with_changes=with_changes)
        commits = end == "finish" or self.random.random() < 0.5
        for command in (self.random.choice(("guard", "status")), *(["advance app notes -y"] if commits else []), ""):
            self.owner.operator.wait(120)
            for _ in range(self.random.randint(0 if command else 1, 2) if with_changes else 0):
                self.change_something()
            if command:
                assert self.run(command)[0] in ((0, 9) if with_changes and command == "guard" else (0,)), self.log
        self.lost_by_owner = self.owner.seen_by_users()["lost_writes"] if end == "finish" else 0  # the lab's larger claim begins empty
        if end == "finish":
            self.owner.operator.lab.ask("point", host="notes.home.arpa", address="192.168.1.60")
        self.succeed(end)
        return self.losses(TALOS if end == "finish" else K3S)

    def losses(self, serving):
        """What the app lacks where it now runs, and no command has named before a typed confirmation."""
        seen = self.owner.seen_by_users()
        assert (seen["serves"], seen["double_writer_seconds"]) == (serving, 0), self.log
        lost = {setting for (_, setting), value in self.settings.items() if self.read(serving, setting) != value}
        lost |= {LARGER_CLAIM} if seen["lost_writes"] > self.lost_by_owner else set()
        assert not [file for (_, setting), value in self.settings.items() if setting == SECRET for file in self.owner.operator.leaks(value)]
        return sorted(name for name in lost if name not in self.named)


def type_the_name(_prompt, question, _name):
    """The lab's operator shows the question, as a terminal would."""
    for stream in (sys.stdout, sys.stderr):
        print(question, PROMPT, file=stream, flush=True)
    return True


def home_with_one_app(folder):
    home, world = shutil.copytree(REPO / "tests" / "plans" / "attic", folder / "attic"), folder / "world.yaml"
    (home / "phases" / "apps.yaml").write_text("apps: {notes: {method: copy, soak: 1m}}\n")
    (home / "phases" / "1-apps.yaml").write_text("goal: The app has moved\ndo: [{app: notes}]\n")
    facts = yaml.safe_load((REPO / "portkey_migrate" / "lab" / "worlds" / "attic.yaml").read_text())
    facts["apps"], facts["clusters"]["source"]["flux"]["apps"] = {"notes": facts["apps"]["notes"]}, []
    facts["images"] |= {image: f"sha256:{n:064}" for n, image in enumerate(IMAGES)}
    world.write_text(yaml.safe_dump(facts))
    return home, str(world)


def tell(folder, seed, end, *, with_changes=True):
    """The story, and what was lost in it without having been named."""
    with pytest.MonkeyPatch.context() as patch, owner_of(folder, *home_with_one_app(folder)) as owner:
        patch.setattr(client.LabPrompt, "confirm_typed", type_the_name)
        story = Story(owner, seed)
        return story, story.tell(end, with_changes=with_changes)
