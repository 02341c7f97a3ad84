"""The ids of checks that stored plans and journals use, and that today's code no longer has."""

from typing import Final

#: Each with the id that it has today.
RENAMED_CHECKS: Final = {
    "answers-503": "route-is-closed",
    "applicationsets-tolerate-a-hold": "applicationsets-tolerate-a-pause",
    "hold-holds": "gitops-stays-paused",
    "hold-is-tolerated": "gitops-pause-is-tolerated",
    "image-has-no-watcher": "volume-has-no-writer",
    "image-is-on-the-target": "target-can-run-the-pods",
    "namespace-is-the-apps-own": "app-is-not-on-the-target",
    "node-answered": "node-is-responsive",
    "nothing-drifts-when-released": "no-drift-before-release",
    "one-watcher": "single-writer",
    "probe-answers": "app-answers-on-target",
    "seen-at-the-source": "source-answers-publicly",
    "seen-from-outside": "app-answers-publicly",
    "source-has-the-one-watcher": "source-has-single-writer",
    "target-is-held": "target-gitops-is-paused",
    "target-node-answered": "target-node-is-responsive",
    "way-back-is-walkable": "rollback-is-possible",
}

#: Conditions of stored undos that the engine decides for every shared step.
CONDITIONS_OF_THE_ENGINE: Final = frozenset({"no-other-app-uses-the-calls"})
