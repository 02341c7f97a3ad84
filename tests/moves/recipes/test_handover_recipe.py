"""The order of the steps of a handover, forward and back."""

from dataclasses import replace
from itertools import chain

import pytest

from portkey_migrate.core.items import Check, Confirm, Item, Undo
from portkey_migrate.core.model import Change, Ref
from portkey_migrate.core.recipes import applicable
from portkey_migrate.core.steps import Step
from portkey_migrate.moves.methods import METHODS
from portkey_migrate.moves.recorded.stored_items import from_data, to_data
from portkey_migrate.moves.registry import CHECKS
from tests.support import vaultwarden
from tests.support.vaultwarden import APP

INVENTORY = vaultwarden.INVENTORY
METHOD = METHODS["handover"]
FORWARD = {state: list(items) for state, items in METHOD.forward(APP, INVENTORY).items()}
BACK = {state: list(items) for state, items in METHOD.back(APP, INVENTORY).items()}
#: Not undone on purpose: restore points, and the paused sync on the target, because the app can move again.
KEPT = ("restore-point-t0:ceph/csi-vol-1", "pause-sync:target/vaultwarden")
#: It deletes what an earlier step has created, so it needs no undo.
END_OF_PLACEHOLDER = "end-placeholder-{}:target/Deployment/vaultwarden/vaultwarden/0"
#: Removed with another object: the Deployment is deleted, and scaling it up would wait for Pods that the quota blocks. The stand-ins go
#: with `remove-stand-ins`.
REMOVED_WITH_ANOTHER = ("scale-to-0:target/vaultwarden", "add-stand-ins", END_OF_PLACEHOLDER.format("first"))


def _names(items: list[Item]) -> list[str]:
    return [item.name for item in items]


def _before(items: list[Item], first: str, second: str) -> bool:
    names = _names(items)
    return names.index(first) < names.index(second)


def test_app_is_down_in_three_of_the_seven_states() -> None:
    assert list(FORWARD) == ["prepared", "quiesced", "transferred", "started", "routed", "protected", "committed"]
    assert METHOD.outage_states == ("quiesced", "transferred", "started")


def test_each_step_after_prepared_is_undone_or_kept() -> None:
    done = [item.name for state, items in FORWARD.items() if state != "prepared" for item in items if isinstance(item, Step)]
    undone = [item.step.name for item in BACK["prepared"] if isinstance(item, Undo)]
    way_back = ("end-lead-back", "settle-before-asking-again")
    without_a_trace = [f"{step}:source/vaultwarden/vaultwarden" for step in way_back]
    without_a_trace += ["count-connections:target/vaultwarden/vaultwarden"]
    without_a_trace += [f"{step}:target/Deployment/vaultwarden/vaultwarden" for step in ("local-images-start", "own-images")]
    without_a_trace += {name for name in done if name.startswith(("record-managers:", "return-fields:"))}
    assert sorted(set(done) - set(undone)) == sorted([*KEPT, *without_a_trace, END_OF_PLACEHOLDER.format("again")])


def test_rollback_to_planned_undoes_each_step_of_prepared() -> None:
    """In reverse order. The fence goes just before its namespace."""
    done = [item.name for item in FORWARD["prepared"] if isinstance(item, Step)]
    undone = [item.step.name for item in BACK["planned"] if isinstance(item, Undo)]
    assert set(done) - set(undone) == set(REMOVED_WITH_ANOTHER)
    assert set(KEPT[1:]) <= set(undone)
    assert undone[0] == done[-2]  # the last step deletes the placeholder
    assert undone[-3:] == done[:3][::-1]


def test_confirmation_is_the_last_item_before_the_outage() -> None:
    """Sync is paused and the backup is checked by then."""
    items = FORWARD["quiesced"]
    confirmation = next(n for n, item in enumerate(items) if isinstance(item, Confirm))
    before, after = _names(items[:confirmation]), [item for item in items[confirmation:] if isinstance(item, Step)]
    assert {"pause-sync:source/vaultwarden", "safety-backup:source/vaultwarden", "backup-is-real", "writer-is-known"} <= set(before)
    assert _names(after[:2]) == ["local-images-start:target/Deployment/vaultwarden/vaultwarden", "fence-on:source/vaultwarden"]


def test_target_starts_only_after_the_source_is_quiet() -> None:
    """The checks run at their place in the recipe, and again before each attempt to scale up."""
    items = FORWARD["started"]
    scale = next(item for item in items if isinstance(item, Step) and item.name == "scale-up:target/vaultwarden")
    assert set(scale.required_checks) == {"source-is-quiet", "volume-has-no-writer", "node-is-responsive"}
    for check in scale.required_checks:
        assert _before(items, check, "fence-off:target/vaultwarden")


def test_source_starts_only_after_its_pods_have_ended() -> None:
    """This applies to the quota, the replicas and the blocklist entry."""
    required_checks = {item.step.name: item.required_checks for item in BACK["prepared"] if isinstance(item, Undo) and item.required_checks}
    assert required_checks.pop("scale-to-0:source/vaultwarden") == ("source-pods-have-ended", "claims-have-their-volumes")
    steps = {"fence-on:source/vaultwarden", "blocklist:ceph/csi-vol-1"}
    assert required_checks == dict.fromkeys(steps, ("source-pods-have-ended",))
    assert METHOD.rollback_checks == ("source-pods-have-ended",)


@pytest.mark.parametrize(
    ("first", "second"),
    [
        ("pause-sync:target/vaultwarden", "undo-open-to:target/vaultwarden/vaultwarden"),
        ("undo-open-to:target/vaultwarden/vaultwarden", "undo-fence-off:target/vaultwarden"),
        ("undo-fence-off:target/vaultwarden", "undo-scale-up:target/vaultwarden"),
        ("target-node-is-responsive", "restore-point-rb:ceph/csi-vol-1"),
        ("restore-point-rb:ceph/csi-vol-1", "undo-blocklist:ceph/csi-vol-1"),
        ("undo-blocklist:ceph/csi-vol-1", "undo-fence-on:source/vaultwarden"),
        ("undo-fence-on:source/vaultwarden", "undo-scale-to-0:source/vaultwarden"),
        ("undo-activate-relay:source/vaultwarden/vaultwarden", "undo-scale-to-0:source/vaultwarden"),
        ("undo-scale-to-0:source/vaultwarden", "undo-close-to:source/vaultwarden/vaultwarden"),
        ("source-answers-publicly", "undo-sync-source:target/vaultwarden"),
        ("undo-safety-backup:source/vaultwarden", "undo-pause-sync:source/vaultwarden"),
    ],
)
def test_rollback_has_the_order_that_keeps_writes(first: str, second: str) -> None:
    assert _before(BACK["prepared"], first, second)


def _changes(*names: str) -> dict[str, Change]:
    return {name: Change(Ref("source", "X", "", "x"), {}, {}) for name in names}


def test_rollback_before_the_switchover_does_not_use_the_target() -> None:
    """So it works while the API of the target is down."""
    changes = _changes(
        "pause-sync:source/vaultwarden", "safety-backup:source/vaultwarden", "fence-on:source/vaultwarden", "scale-to-0:source/vaultwarden"
    )
    items = list(applicable(BACK["prepared"], changes, switchover_attempted=False))
    assert _names(items) == [
        "undo-fence-on:source/vaultwarden",
        "undo-scale-to-0:source/vaultwarden",
        "source-has-single-writer",
        "source-answers",
        "source-answers-publicly",
        "undo-safety-backup:source/vaultwarden",
        "undo-pause-sync:source/vaultwarden",
        "source-answers-publicly",
        "names-lead-to-the-app",
    ]


def test_checks_of_a_rollback_do_not_depend_on_later_items() -> None:
    """This applies to each step after which `migrate` can be killed."""
    needs = {
        "target-is-quiet": {"undo-scale-up:target/vaultwarden"},
        "target-node-is-responsive": {"undo-scale-up:target/vaultwarden"},
        "undo-scale-to-0:source/vaultwarden": {"undo-fence-on:source/vaultwarden", "undo-blocklist:ceph/csi-vol-1"},
        "source-has-single-writer": {"undo-scale-to-0:source/vaultwarden", "undo-scale-up:target/vaultwarden"},
        "source-answers": {"undo-scale-to-0:source/vaultwarden"},
        "source-answers-publicly": {"undo-activate-relay:source/vaultwarden/vaultwarden", "undo-scale-to-0:source/vaultwarden"},
    }
    steps = [item.name for item in chain.from_iterable(FORWARD.values()) if isinstance(item, Step)]
    route = steps.index("open-to:target/vaultwarden/vaultwarden")
    assert set(needs).union(*needs.values()) - set(_names(BACK["prepared"])) == set()
    for point in range(len(steps) + 1):
        names = _names(list(applicable(BACK["prepared"], _changes(*steps[:point]), switchover_attempted=point > route)))
        for check, required in needs.items():
            if check in names:
                later = set(names[names.index(check) :]) & required
                assert not later, f"after {point} steps {check} waits for {later}"


def test_each_item_can_be_restored_from_its_record() -> None:
    """The plan can change during a move."""
    for item in chain.from_iterable([*FORWARD.values(), *BACK.values()]):
        assert from_data(to_data(item)) == item
        if isinstance(item, Check):
            assert item.check in CHECKS


def test_app_without_a_backup_has_no_backup_steps() -> None:
    """It still has a restore point."""
    names = _names(list(chain.from_iterable(METHOD.forward(APP, replace(INVENTORY, backups=())).values())))
    assert not [name for name in names if "backup" in name or "sync-source" in name]
    assert "restore-point-t0:ceph/csi-vol-1" in names
