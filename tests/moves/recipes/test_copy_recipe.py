"""The order of a rollback, for an app whose files are copied."""

from dataclasses import replace
from itertools import chain

from portkey_migrate.core.items import Confirm
from portkey_migrate.core.model import App, AppInventory, Change, Ref
from portkey_migrate.core.recipes import applicable
from portkey_migrate.core.steps import Step
from portkey_migrate.moves.methods import METHODS
from tests.support.vaultwarden import APP, INVENTORY, VOLUME

METHOD = METHODS["copy"]
COPIED = replace(INVENTORY, backups=(), volumes=(replace(VOLUME, pool="", image="", way="copy"),))


def rollback_after(last: str, inventory: AppInventory = COPIED, app: App = APP) -> list[str]:
    """The names of the items of a rollback, if `last` was the last step that was begun."""
    steps = [item for item in chain.from_iterable(METHOD.forward(app, inventory).values()) if isinstance(item, (Step, Confirm))]
    names = [item.name for item in steps]
    begun = steps[names.index("confirm") : names.index(last) + 1]
    changes = {item.name: Change(Ref("", "", "", ""), {}, {}) for item in begun}
    attempted = any(isinstance(item, Step) and item.switchover for item in begun)
    return [item.name for item in applicable(METHOD.back(app, inventory)["prepared"], changes, switchover_attempted=attempted)]


def test_app_starts_on_k3s_before_talos_has_to_answer() -> None:
    names = rollback_after("copy-last:source/vaultwarden")
    assert names[: names.index("undo-scale-to-0:source/vaultwarden") + 1] == [
        "undo-copy-last:source/vaultwarden",
        "undo-fence-on:source/vaultwarden",
        "undo-activate-relay:source/vaultwarden/vaultwarden",
        "undo-scale-to-0:source/vaultwarden",
    ]
    assert names.index("source-answers-publicly") < names.index("end-copy-last:source/vaultwarden")


def test_files_of_an_app_are_copied_back_from_its_start_on_talos() -> None:
    unrouted = replace(COPIED, hosts=(), relays=())
    assert "copy-last:target/vaultwarden" in rollback_after("scale-up:target/vaultwarden", unrouted)
    assert "copy-last:target/vaultwarden" not in rollback_after("fence-off:target/vaultwarden", unrouted)
    assert "copy-last:target/vaultwarden" in rollback_after("scale-up:target/vaultwarden")
    assert "copy-last:target/vaultwarden" not in rollback_after("fence-off:target/vaultwarden")


def test_start_without_data_is_rolled_back_automatically() -> None:
    without_data = replace(COPIED, hosts=(), relays=(), volumes=())
    steps = chain.from_iterable(METHOD.forward(APP, without_data).values())
    assert not any(item.switchover for item in steps if isinstance(item, Step))


def test_question_promises_no_automatic_rollback_of_a_start_that_is_the_switchover() -> None:
    def question(inventory):
        return next(item for item in chain.from_iterable(METHOD.forward(APP, inventory).values()) if isinstance(item, Confirm)).question

    assert "If it fails before users reach Talos, it is rolled back automatically." in question(COPIED)
    assert "If it fails before it starts on Talos, it is rolled back automatically." in question(replace(COPIED, hosts=(), relays=()))


def test_device_is_asked_back_before_the_app_starts_on_k3s() -> None:
    names = rollback_after("copy-last:source/vaultwarden", app=replace(APP, while_stopped={"talos": "Is it there?", "k3s": "Is it back?"}))
    assert names.index("undo-copy-last:source/vaultwarden") < names.index("question") < names.index("undo-scale-to-0:source/vaultwarden")


def test_files_are_copied_back_first_while_the_app_still_runs_on_talos() -> None:
    names = rollback_after("open-to:target/vaultwarden/vaultwarden")
    order = [
        "copy-again:target/vaultwarden",
        "undo-open-to:target/vaultwarden/vaultwarden",
        "undo-scale-up:target/vaultwarden",
        "copy-last:target/vaultwarden",
    ]
    assert [name for name in names if name in order] == order
    assert "copy-again:target/vaultwarden" not in rollback_after("copy-last:source/vaultwarden")
