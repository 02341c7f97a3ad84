"""What each step and check means to an operator. The short progress shows one line for the rows that follow each other and have the same title."""

from portkey_migrate.core.items import Check, Confirm, Item, Question, Undo, step_of
from portkey_migrate.core.model import CLUSTERS
from portkey_migrate.core.steps import Step
from portkey_migrate.core.titles import Title
from portkey_migrate.moves.recorded.stored_items import effect_of

_BY_EFFECT = {
    "starts:source": Title("Start on K3s", quotes=True),
    "starts:target": Title("Start on Talos", quotes=True),
    "starts:machine": Title("Start the app", quotes=True),
    "stops:source": Title("Stop on K3s"),
    "routes:target": Title("Switch users to Talos"),
    "backed-up:source": Title("Back up on K3s", quotes=True),
    "backed-up:target": Title("Back up on Talos", quotes=True),
}
CHECKS = {"database-is-complete": "Compare the databases", "node-has-joined": "Join the new cluster"}


def activity_of(item: Item) -> Title:
    """The title of a row. What it does to the users of an app says more than the title of its step."""
    if isinstance(item, (Confirm, Question)):
        return Title()
    effect = effect_of(item)
    if effect in _BY_EFFECT:
        return _BY_EFFECT[effect]
    if isinstance(item, Check):
        return Title(CHECKS.get(item.check, ""))
    step = step_of(item)
    if isinstance(item, Undo):  # a preparation also stops workloads on Talos, which have never run
        return Title("Stop on Talos" if effect == "stops:target" else _with_side(step.title.undo, step))
    return step.title._replace(text=_with_side(step.title.text, step))


def _with_side(text: str, step: Step) -> str:
    return text.replace("{side}", CLUSTERS.get(getattr(step, "side", ""), ""))
