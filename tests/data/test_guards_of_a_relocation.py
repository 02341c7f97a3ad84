"""A relocation takes the care that a move takes, or `guards_of_a_relocation.yaml` says why it need not."""

from collections import Counter
from itertools import chain
from pathlib import Path

import yaml

from portkey_migrate.core.model import App, Task
from portkey_migrate.core.model.relocation import BackupCache, Destination, LocalVolume, Relocation
from portkey_migrate.core.steps import Step
from portkey_migrate.data.relocation.recipe import RELOCATION_TASK
from portkey_migrate.moves import kinds
from portkey_migrate.moves.methods import METHODS
from portkey_migrate.moves.state_machines.app import ONE_BY_ONE
from portkey_migrate.moves.state_machines.task import RELOCATION
from portkey_migrate.moves.subjects.entry_checks import checks_of
from tests.releases.record_names import new_checks

TABLE = yaml.safe_load(Path(__file__).with_name("guards_of_a_relocation.yaml").read_text())
VOLUMES = (LocalVolume("notes", "data", "attic", "pv", {}),)
OF_NOTES = Relocation(
    Destination("notes", "source", "porch"), "task", VOLUMES, ("Deployment/notes/notes",), backup_caches=(BackupCache("notes", "notes", "data"),)
)
STEPS = RELOCATION_TASK.forward(Task("task", RELOCATION_TASK.name), OF_NOTES)["done"]


def guards(life, method, items):
    arrows = [arrow for arrow in life.arrows if arrow.trigger in ("advance", "rollback", "abort")]
    return {*chain(*(arrow.guards for arrow in arrows), *map(checks_of, items), method.rollback_checks)}


def guards_of_a_move():
    method = METHODS["copy"]
    subject = (App("notes", method.name, (), outage=1.0, soak=1.0, http={}), kinds.APPS.typical("notes", method.guarantee.data))
    return guards(ONE_BY_ONE, method, chain(*method.forward(*subject).values(), *method.back(*subject).values()))


def test_each_guard_of_a_move_that_a_relocation_lacks_is_listed_once():
    listed = Counter(" ".join((*TABLE["replaced"].values(), *TABLE["left-out"].values())).split())
    lacking = guards_of_a_move() - guards(RELOCATION, RELOCATION_TASK, STEPS)
    can_wait = new_checks() - listed.keys()
    assert listed == Counter(lacking - can_wait)


def test_a_relocation_has_what_is_said_to_replace_a_guard():
    own = guards(RELOCATION, RELOCATION_TASK, STEPS) | {step.kind for step in STEPS if isinstance(step, Step)}
    assert TABLE["replaced"].keys() - own == set()
