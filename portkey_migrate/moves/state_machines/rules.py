"""The guards that the engine decides, mostly from the plan and the journal. `engine/triggers/` has a method for each."""

from __future__ import annotations

from portkey_migrate.moves.state_machines.lifecycle import Rule

# ---- forward ----

IS_IN_THE_PLAN = Rule("is-in-the-plan", "The subject was not removed from the plan")
ROLLBACK_IS_COMPLETE = Rule("rollback-is-complete", "No step of an earlier rollback waits for Talos")
PREPARED_OBJECTS_EXIST = Rule("prepared-objects-exist", "Talos has the objects that the last rollback did not find there")
NEEDS_ARE_MET = Rule("needs-are-met", "Each subject under `needs:` has reached its state")
SOAK_IS_OVER = Rule("soak-is-over", "The soak time has passed")
WINDOW_IS_OPEN = Rule(
    "window-is-open", "A downtime begins inside its window. If all apps stop together, the operator has agreed to that", on_resume=True
)
OPERATOR_CAN_ANSWER = Rule(
    "operator-can-answer", "A terminal, `-y` or `--confirm` can answer each question that lies ahead", only_if_clear=True, on_resume=True, asks=True
)
DONE_WHEN_HOLDS = Rule("done-when-holds", "The checks under `done-when:` of the phase pass")

# ---- back ----

UNDOS_ARE_KNOWN = Rule("undos-are-known", "The rollback would skip no undo that the journal has recorded")
TALOS_CAN_BE_CHANGED = Rule("talos-can-be-changed", "The cluster, the nodes and the claims that the rollback needs are there", only_if_clear=True)
EVERY_STEP_HAS_AN_UNDO = Rule("every-step-has-an-undo", "No step was attempted that cannot be undone")
NOBODY_NEEDS_IT = Rule("nobody-needs-it", "Nothing that names the subject under `needs:` has begun")
ROLLBACK_IS_SAFE = Rule("rollback-is-safe", "The checks pass that the move has stored with its rollback", only_if_clear=True)
VM_HOLDS_NO_DATA = Rule("vm-holds-no-data", "The rollback deletes no VM that has the only copy of a volume", only_if_clear=True)
OPERATOR_AGREES = Rule("operator-agrees", "The operator has confirmed what is given up, if anything is", only_if_clear=True, asks=True)
K3S_HAS_NOT_ENDED = Rule("k3s-has-not-ended", "The conversion of the last K3s server has not begun")

# ---- by hand, and at the end ----

RUNS_ONLY_ON_TALOS = Rule("runs-only-on-talos", "The app is stopped on K3s, and runs and answers on Talos", only_if_clear=True)
IS_GONE = Rule("is-gone", "No cluster runs the app, and the one that served it has none of its workloads", only_if_clear=True)
EVERY_MOVE_HAS_ENDED = Rule("every-move-has-ended", "No move is unfinished, and each app is committed or forgotten")
K3S_IS_NOT_NEEDED = Rule("k3s-is-not-needed", "No user, caller or workload depends on K3s", only_if_clear=True)

# ---- sets that several kinds use ----

#: On each arrow that leaves a state in which a subject may rest. On the others users may be down, so the move ends whatever the plan says.
PLAN_ALLOWS_IT = (IS_IN_THE_PLAN, ROLLBACK_IS_COMPLETE, NEEDS_ARE_MET)
ROLLBACK_CAN_END = (EVERY_STEP_HAS_AN_UNDO, NOBODY_NEEDS_IT, ROLLBACK_IS_SAFE)
