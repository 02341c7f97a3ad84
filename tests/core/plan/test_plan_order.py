"""A plan whose order cannot work is refused before anything moves."""

from collections.abc import Callable, Mapping

from portkey_migrate.core.model import Plan

Files = Mapping[str, str | bytes | None]
Faults = Callable[[Files], list[str]]
LoadPlan = Callable[[Files], Plan]

PHASE = "goal: g\n"


def apps(*needs: str) -> str:
    """The apps alpha, beta and gamma with their needs."""
    names = ("alpha", "beta", "gamma")
    return "apps:\n" + "".join(f"  {name}: {{method: stateless, needs: {{{need}}}}}\n" for name, need in zip(names, needs, strict=False))


def test_cycle_of_needs_is_reported_once(faults: Faults) -> None:
    """The message contains all apps of the cycle."""
    messages = faults(
        {
            "apps.yaml": apps("app/beta: committed", "app/gamma: committed", "app/alpha: committed"),
            "1-first.yaml": PHASE + "do: [{app: alpha}, {app: beta}, {app: gamma}]\n",
        }
    )
    assert messages == [
        "phases/apps.yaml:2:38: apps.alpha.needs.app/beta: the needs form a cycle: app/alpha -> app/beta -> app/gamma -> app/alpha (got 'app/beta')"
    ]


def test_app_that_needs_itself_is_a_cycle(faults: Faults) -> None:
    messages = faults({"apps.yaml": apps("app/alpha: committed", ""), "1-first.yaml": PHASE + "do: [{app: alpha}, {app: beta}]\n"})
    assert "cycle: app/alpha -> app/alpha" in messages[0]


def test_phases_that_need_each_other_are_a_cycle(faults: Faults) -> None:
    messages = faults(
        {
            "1-first.yaml": PHASE + "needs: {phase/2-second: closed}\ndo: [{app: alpha}, {app: beta}]\n",
            "2-second.yaml": PHASE + "needs: {phase/1-first: closed}\ndo: [{task: t, ask: ok?}]\n",
        }
    )
    assert "cycle: phase/1-first -> phase/2-second -> phase/1-first" in messages[0]


def test_app_cannot_need_its_own_phase(faults: Faults) -> None:
    messages = faults({"apps.yaml": apps("phase/1-first: closed", ""), "1-first.yaml": PHASE + "do: [{app: alpha}, {app: beta}]\n"})
    assert "cycle" in messages[0]


def test_needed_app_must_come_first(faults: Faults) -> None:
    """Beta needs alpha, but comes before it."""
    messages = faults({"1-first.yaml": PHASE + "do:\n  - app: beta\n  - app: alpha\n"})
    assert messages == [
        (
            "phases/apps.yaml:8:13: apps.beta.needs.app/alpha: app/beta begins before app/alpha is committed in phase 1-first "
            "(got 'app/alpha: committed')"
        )
    ]


def test_parallel_apps_cannot_need_each_other(faults: Faults) -> None:
    """Items in an inner list begin at the same time."""
    assert "is committed in phase 1-first" in faults({"1-first.yaml": PHASE + "do: [[{app: alpha}, {app: beta}]]\n"})[0]


def test_needed_state_must_be_reached_in_a_phase(faults: Faults) -> None:
    """Alpha is only prepared, but beta needs it committed."""
    messages = faults({"1-first.yaml": PHASE + "do: [{app: alpha, to: prepared}, {app: beta}]\n"})
    assert "app/beta would wait forever, because phase 1-first takes app/alpha only to prepared" in messages[0]


def test_needed_app_must_be_in_a_phase(faults: Faults) -> None:
    assert "app/beta would wait forever, because no phase contains app/alpha" in faults({"1-first.yaml": PHASE + "do: [{app: beta}]\n"})[0]


def test_phase_can_need_only_earlier_phases(faults: Faults) -> None:
    messages = faults(
        {
            "1-first.yaml": PHASE + "needs: {phase/2-second: closed}\ndo: [{app: alpha}, {app: beta}]\n",
            "2-second.yaml": PHASE + "do: [{task: t, ask: ok?}]\n",
        }
    )
    assert messages == [
        "phases/1-first.yaml:2:9: needs.phase/2-second: phase/1-first begins before phase/2-second is complete (got 'phase/2-second: closed')"
    ]


def test_app_cannot_be_in_two_phases(faults: Faults) -> None:
    """Otherwise both phases would roll it back."""
    messages = faults({"2-second.yaml": PHASE + "do:\n  - app: beta\n"})
    assert messages == ["phases/2-second.yaml:3:10: do.0.app: app/beta is already in phase 1-first (got 'app/beta')"]


def test_app_can_be_listed_again_only_with_a_later_state(load_plan: LoadPlan, faults: Faults) -> None:
    plan = load_plan(
        {"1-first.yaml": PHASE + "do: [[{app: alpha, to: prepared}, {app: beta, to: prepared}], {app: alpha}]\n", "apps.yaml": apps("", "")}
    )
    assert [item.to for row in plan.phases[0].items for item in row] == ["prepared", "prepared", "committed"]
    assert (
        "this phase already takes app/alpha to committed"
        in faults({"1-first.yaml": PHASE + "do: [{app: alpha}, {app: alpha, to: prepared}]\n", "apps.yaml": apps("", "")})[0]
    )


def test_long_chain_of_needs_is_valid(load_plan: LoadPlan) -> None:
    """Each of 2000 apps needs the previous one. This is deeper than the stack of the interpreter."""
    names = [f"a{n}" for n in range(2000)]
    app_entries = "".join(f"  {name}: {{method: stateless{f', needs: {{app/a{n - 1}: committed}}' if n else ''}}}\n" for n, name in enumerate(names))
    plan = load_plan({"apps.yaml": f"apps:\n{app_entries}", "1-first.yaml": PHASE + "do:\n" + "".join(f"  - app: {name}\n" for name in names)})
    assert len(plan.apps) == 2000


def test_new_node_has_other_states_than_an_existing_one(load_plan: LoadPlan) -> None:
    """A new node is provisioned and then joins. An existing one is drained first."""
    plan = load_plan({"1-first.yaml": PHASE + "do: [{node: two, to: provisioned}, {node: one}, {node: two}]\n"})
    assert [(item.subject, item.to) for row in plan.phases[0].items for item in row] == [
        ("node/two", "provisioned"),
        ("node/one", "joined"),
        ("node/two", "joined"),
    ]
