"""Each fault of a plan is reported on one line, with its position, the expected value and the actual one."""

from collections.abc import Callable, Mapping

import pytest

from portkey_migrate.core.model import Plan

Files = Mapping[str, str | bytes | None]
Faults = Callable[[Files], list[str]]
LoadPlan = Callable[[Files], Plan]

APPS = "defaults: {soak: 2h}\napps:\n  alpha: {method: stateless}\n  beta:\n    method: stateless\n"
CLUSTERS = "source: {kind: k3s}\ntarget: {kind: talos}\n"
TOP = "schema: portkey.dev/v1\nname: small\ntimezone: Europe/Berlin\n"
PHASE = "goal: g\ndo:\n"

CASES: Mapping[str, tuple[str, str | bytes | None, str]] = {
    "a bad duration": (
        "apps.yaml",
        APPS + "    outage: yolo\n",
        "phases/apps.yaml:6:13: apps.beta.outage: should be a duration such as 3m, 1h30m or 7d (got 'yolo')",
    ),
    "a typo of a loss": (
        "migration.yaml",
        TOP + CLUSTERS + "accept-losses:\n- app/alpha:host-port\n",
        "phases/migration.yaml:7:3: accept-losses.0: unknown loss, did you mean host-ports? (got 'app/alpha:host-port')",
    ),
    "a bare number": (
        "apps.yaml",
        APPS + "    outage: 3\n",
        "phases/apps.yaml:6:13: apps.beta.outage: should be a duration such as 3m, 1h30m or 7d (got 3)",
    ),
    "a typo of a key": (
        "apps.yaml",
        APPS + "    outtage: 3m\n",
        "phases/apps.yaml:6:5: apps.beta.outtage: unknown key, did you mean outage? (got 'outtage')",
    ),
    "a key of a later version": (
        "apps.yaml",
        APPS + "    warm-copy: true\n",
        "phases/apps.yaml:6:5: apps.beta.warm-copy: unknown key (got 'warm-copy')",
    ),
    "an unknown key at the top": ("apps.yaml", APPS + "profiles: {}\n", "phases/apps.yaml:6:1: profiles: unknown key (got 'profiles')"),
    "a missing key": (
        "apps.yaml",
        "apps:\n  alpha: {method: stateless}\n  beta: {soak: 1h}\n",
        "phases/apps.yaml:3:3: apps.beta.method: required key is missing",
    ),
    "an unknown method": (
        "apps.yaml",
        "apps:\n  alpha: {method: statelss}\n  beta: {method: stateless}\n",
        (
            "phases/apps.yaml:2:19: apps.alpha.method: unknown method, did you mean stateless? (methods: "
            "copy, database, handover, shared, singleton, stateless) (got 'statelss')"
        ),
    ),
    "a bad name": (
        "apps.yaml",
        APPS + "  Gamma: {method: stateless}\n",
        "phases/apps.yaml:6:3: apps.Gamma: should be a Kubernetes name (lower-case letters, digits and dashes) (got 'Gamma')",
    ),
    "a name with a line break": (
        "apps.yaml",
        APPS + '  "gamma\\n": {method: stateless}\n',
        "phases/apps.yaml:6:3: apps.gamma\n: should be a Kubernetes name (lower-case letters, digits and dashes) (got 'gamma\\n')",
    ),
    "a path without a slash": (
        "apps.yaml",
        APPS + "    http: alive\n",
        "phases/apps.yaml:6:11: apps.beta.http: should be a path that begins with / (got 'alive')",
    ),
    "an open decision": (
        "apps.yaml",
        "apps:\n  alpha: {method: stateless}\n  beta: {method: {decide: [copy, stateless]}}\n",
        "phases/apps.yaml:3:18: apps.beta.method: is not decided yet; replace `{decide: …}` with one of: copy, stateless",
    ),
    "an open decision about a path": (
        "apps.yaml",
        APPS + '    http: {decide: "the path that answers"}\n',
        "phases/apps.yaml:6:11: apps.beta.http: is not decided yet; replace `{decide: …}` with the path that answers",
    ),
    "a bad window": (
        "apps.yaml",
        APPS + "    window: Sat 14-18\n",
        (
            "phases/apps.yaml:6:13: apps.beta.window: should be a window such as Sat 14:00-18:00 or Mon-Fri 10:00-16:00; "
            "separate several with commas (got 'Sat 14-18')"
        ),
    ),
    "a duplicate member": ("apps.yaml", APPS + "    members: [a, a]\n", "phases/apps.yaml:6:14: apps.beta.members: lists a member twice (got 'a')"),
    "a list where a mapping belongs": ("apps.yaml", "apps: [alpha, beta]\n", "phases/apps.yaml:1:7: apps: should be a mapping (got a list)"),
    "a duplicate key": (
        "apps.yaml",
        APPS + "    method: handover\n",
        "phases/apps.yaml:6:5: apps.beta.method: duplicate key; remove one of them (got 'method')",
    ),
    "a need without a kind": (
        "apps.yaml",
        APPS + "    needs: {alpha: committed}\n",
        ("phases/apps.yaml:6:13: apps.beta.needs.alpha: should be KIND/NAME, did you mean app/alpha? (kinds: phase, node, app, task) (got 'alpha')"),
    ),
    "a need that does not exist": (
        "apps.yaml",
        APPS + "    needs: {app/alfa: committed}\n",
        "phases/apps.yaml:6:13: apps.beta.needs.app/alfa: the plan has no app with this name, did you mean alpha? (got 'app/alfa')",
    ),
    "a typo of a state": (
        "apps.yaml",
        APPS + "    needs: {app/alpha: comitted}\n",
        (
            "phases/apps.yaml:6:24: apps.beta.needs.app/alpha: unknown app state, did you mean committed? (states: "
            "planned, prepared, quiesced, transferred, started, routed, protected, committed, reclaimed, forgotten) (got 'comitted')"
        ),
    ),
    "an unknown app": (
        "1-first.yaml",
        PHASE + "  - app: alpha\n  - app: betta\n",
        "phases/1-first.yaml:4:10: do.1.app: apps.yaml has no app with this name, did you mean beta? (got 'betta')",
    ),
    "an unknown node": (
        "1-first.yaml",
        PHASE + "  - {node: onee}\n",
        "phases/1-first.yaml:3:12: do.0.node: migration.yaml has no node with this name, did you mean one? (got 'onee')",
    ),
    "an unknown task": (
        "1-first.yaml",
        PHASE + "  - task: instal-tea\n",
        "phases/1-first.yaml:3:11: do.0.task: unknown task, did you mean install-tea? (your own tasks need ask, run or done) (got 'instal-tea')",
    ),
    "an unknown check": (
        "1-first.yaml",
        PHASE + "  - {task: t, done: gitops-stay-paused}\n",
        "phases/1-first.yaml:3:21: do.0.done: unknown check, did you mean gitops-stays-paused? (got 'gitops-stay-paused')",
    ),
    "an unknown check of a phase": (
        "1-first.yaml",
        PHASE + "  - app: alpha\ndone-when: [gitops-stay-paused]\n",
        "phases/1-first.yaml:4:13: done-when.0: unknown check, did you mean gitops-stays-paused? (got 'gitops-stay-paused')",
    ),
    "an item with two kinds": (
        "1-first.yaml",
        PHASE + "  - {app: alpha, node: one}\n",
        "phases/1-first.yaml:3:5: do.0: should have exactly one of the keys app, node, task (got app and node)",
    ),
    "an app left inside an outage": (
        "1-first.yaml",
        PHASE + "  - {app: alpha, to: quiesced}\n",
        (
            "phases/1-first.yaml:3:22: do.0.to: a phase can take an app only to prepared, protected, committed; "
            "in other states the app is down or its move is not complete (got 'quiesced')"
        ),
    ),
    "a state of another kind of node": (
        "1-first.yaml",
        PHASE + "  - {node: two, to: drained}\n",
        (
            "phases/1-first.yaml:3:21: do.0.to: unknown node state, did you mean joined? (states: absent, "
            "provisioned, installed, joined) (got 'drained')"
        ),
    ),
    "an empty row": ("1-first.yaml", PHASE + "  - app: alpha\n  - []\n", "phases/1-first.yaml:4:5: do.1: empty list; add an item or remove the list"),
    "an ask of an app": (
        "1-first.yaml",
        PHASE + "  - {app: alpha, ask: really?}\n",
        "phases/1-first.yaml:3:18: do.0.ask: only a task can have this key (got 'ask')",
    ),
    "a command for a shell": (
        "1-first.yaml",
        PHASE + "  - {task: t, run: helm version, done: gitops-stays-paused}\n",
        "phases/1-first.yaml:3:20: do.0.run: should be a list of words such as [helm, version]; no shell reads it (got 'helm version')",
    ),
    "a number in a command": (
        "1-first.yaml",
        PHASE + "  - {task: t, run: [helm, --version, 1.17], done: gitops-stays-paused}\n",
        "phases/1-first.yaml:3:20: do.0.run: each word should be text; quote 1.17 (got a list)",
    ),
    "an unknown placeholder": (
        "1-first.yaml",
        PHASE + "  - {task: t, run: [[a], [helm, '{taget}']], done: gitops-stays-paused}\n",
        (
            "phases/1-first.yaml:3:33: do.0.run.1.1: unknown placeholder, did you mean target? "
            "(known: {source}, {target}, {repo}, {plan}) (got '{taget}')"
        ),
    ),
    "an unknown placeholder in the commands of a snapshot": (
        "apps.yaml",
        APPS + "    snapshot: {run: [zfs, snapshot, 'tank@{mov}'], done: [zfs, list]}\n",
        (
            "phases/apps.yaml:6:37: apps.beta.snapshot.run.2: unknown placeholder, did you mean move? "
            "(known: {source}, {target}, {repo}, {plan}, {move}) (got 'tank@{mov}')"
        ),
    ),
    "a playbook for all machines": (
        "1-first.yaml",
        PHASE + "  - {task: t, run: [env, ansible-playbook, talos.yaml], done: gitops-stays-paused}\n",
        ("phases/1-first.yaml:3:20: do.0.run: ansible-playbook needs --limit with the node; without it, it changes every host in the inventory"),
    ),
    "a command without done": (
        "1-first.yaml",
        PHASE + "  - {task: t, run: [helm]}\n",
        "phases/1-first.yaml:3:15: do.0.run: needs `done`, a check or a command that decides whether it was successful",
    ),
    "an undo without a command": (
        "1-first.yaml",
        PHASE + "  - {task: t, done: gitops-stays-paused, undo: [helm]}\n",
        "phases/1-first.yaml:3:42: do.0.undo: needs `run` (got 'undo')",
    ),
    "both ask and done": (
        "1-first.yaml",
        PHASE + "  - {task: t, ask: really?, done: gitops-stays-paused}\n",
        "phases/1-first.yaml:3:29: do.0.done: a task cannot have both ask and done (got 'done')",
    ),
    "an unknown rule": (
        "1-first.yaml",
        PHASE + "  - app: alpha\naccept: {every-app-has-its-tern: known}\n",
        (
            "phases/1-first.yaml:4:10: accept.every-app-has-its-tern: unknown warning, did you mean "
            "every-app-has-its-turn? (got 'every-app-has-its-tern')"
        ),
    ),
    "no YAML": ("1-first.yaml", "goal: [a\n", "phases/1-first.yaml:2:1: invalid YAML: did not find expected ',' or ']'"),
    "an empty file": ("1-first.yaml", "# nothing\n", "phases/1-first.yaml:1:1: is empty"),
    "a file that is a list": ("1-first.yaml", "- a\n", "phases/1-first.yaml:1:1: should be a mapping of keys (got a list)"),
    "no UTF-8": ("1-first.yaml", b"goal: caf\xe9\n", "phases/1-first.yaml:1:10: is not UTF-8"),
    "a missing file": ("apps.yaml", None, "phases/apps.yaml:1:1: file is missing"),
    "a tag": (
        "1-first.yaml",
        "goal: !vault x\ndo:\n  - app: alpha\n",
        "phases/1-first.yaml:1:7: goal: unsupported type; use text, a number, true or false",
    ),
    "a file that is not part of a plan": (
        "two.yml",
        "a: 1\n",
        "phases/two.yml:1:1: is not a plan file; use migration.yaml, apps.yaml, or N-name.yaml (lower case) for a phase",
    ),
    "a duplicate number of a phase": (
        "1-second.yaml",
        PHASE + "  - {task: t, ask: really?}\n",
        "phases/1-second.yaml:1:1: has the same number as phases/1-first.yaml; phases run in the order of their numbers",
    ),
    "another schema": (
        "migration.yaml",
        TOP.replace("v1", "v2") + CLUSTERS,
        "phases/migration.yaml:1:9: schema: should be portkey.dev/v1, did you mean portkey.dev/v1? (got 'portkey.dev/v2')",
    ),
    "an unknown time zone": (
        "migration.yaml",
        TOP.replace("Berlin", "Berlinn") + CLUSTERS,
        "phases/migration.yaml:3:11: timezone: unknown time zone, did you mean Europe/Berlin? (got 'Europe/Berlinn')",
    ),
    "a wait that is too long": (
        "migration.yaml",
        TOP + CLUSTERS + "connection-wait: 30m\n",
        "phases/migration.yaml:6:18: connection-wait: should be between 1s and 10m (got '30m')",
    ),
    "a source that is Talos": (
        "migration.yaml",
        TOP + "source: {kind: talos}\ntarget: {kind: talos}\n",
        "phases/migration.yaml:4:16: source.kind: should be k3s (got 'talos')",
    ),
    "a bad uid": (
        "migration.yaml",
        TOP + "source: {kind: k3s, uid: abc}\ntarget: {kind: talos}\n",
        "phases/migration.yaml:4:26: source.uid: should be the UID of namespace kube-system, or pending (got 'abc')",
    ),
    "a VM id that is text": (
        "migration.yaml",
        TOP + CLUSTERS + "nodes: {one: {vm: '101', becomes: worker}}\n",
        "phases/migration.yaml:6:19: nodes.one.vm: should be a whole number (got '101')",
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_fault_is_reported_with_its_position(name: str, faults: Faults) -> None:
    file, text, expected = CASES[name]
    assert expected in faults({file: text})


def test_unchanged_plan_has_no_fault(load_plan: LoadPlan) -> None:
    """The other tests add faults to it."""
    plan = load_plan({})
    assert (plan.name, list(plan.apps), [phase.name for phase in plan.phases]) == ("small", ["alpha", "beta"], ["1-first"])


def test_question_has_no_line_break_at_its_end(load_plan: LoadPlan) -> None:
    """With `ask: >`, YAML adds one. The screen would show it as an escape sequence."""
    plan = load_plan({"1-first.yaml": PHASE + "  - task: users-are-informed\n    ask: >\n      Do the\n      users know?\n"})
    assert plan.tasks["users-are-informed"].text == "Do the users know?"


def test_all_faults_are_reported_together(faults: Faults) -> None:
    """They are in the order of the files, and each one is reported once."""
    messages = faults(
        {
            "migration.yaml": TOP + "source: {kind: k3s, vip: here}\ntarget: {kind: talos}\n",
            "apps.yaml": "apps:\n  alpha: {method: stateless, outage: yolo}\n  beta: {methd: stateless}\n",
            "1-first.yaml": PHASE + "  - app: alpha\n  - app: gamma\n",
        }
    )
    assert [":".join(line.removeprefix("phases/").split(":")[:2]) for line in messages] == [
        "1-first.yaml:4",
        "apps.yaml:2",
        "apps.yaml:3",
        "apps.yaml:3",
        "migration.yaml:4",
    ]


def test_entry_with_a_fault_can_still_be_referenced(faults: Faults) -> None:
    """Beta needs alpha. The fault in alpha must not cause another one in beta."""
    messages = faults({"apps.yaml": "apps:\n  alpha: {method: stateless, soak: long}\n  beta: {method: stateless, needs: {app/alpha: committed}}\n"})
    assert len(messages) == 1


def test_time_of_day_is_not_converted_to_a_number(faults: Faults) -> None:
    """PyYAML reads 14:30 as 870."""
    messages = faults({"apps.yaml": APPS + "    outage: 14:30\n"})
    assert messages == ["phases/apps.yaml:6:13: apps.beta.outage: should be a duration such as 3m, 1h30m or 7d (got '14:30')"]


@pytest.mark.parametrize("text", ["a: &a [*a]\n", "a: &a {b: *a}\n", f"a: {'[' * 500}{']' * 500}\n"])
def test_recursive_or_deeply_nested_value_is_a_fault(text: str, faults: Faults) -> None:
    """It must not exceed the recursion limit of the interpreter."""
    assert any(line.startswith("phases/1-first.yaml:1:") for line in faults({"1-first.yaml": text}))


def test_invalid_item_of_a_list_is_reported_once(faults):
    assert len(faults({"migration.yaml": TOP + CLUSTERS + "accept-losses: [alpha]\n"})) == 1
