"""The order that `migrate init` proposes for a random home works. The count here reads only the numbers of the home and the written plan."""

import random

import pytest

from tests.moves.order.homes import App, Machine, Planned

RELAY = (1 / 64, 0.01, 0, 1)  # GiB of memory, processors, GiB of disk, Pods


def random_home(seed):
    """Its apps fit on K3s. The first machine has no data. Each second home has large Pods, for which a drain can lack room."""
    dice = random.Random(seed)  # noqa: S311 (a seed makes a failure repeatable)
    count, servers = dice.randint(2, 6), dice.choice([1, 1, 3])
    machines = [Machine(f"m{n}", n >= count - servers, dice.choice([6, 8, 16]), dice.choice([2, 4]), 100, dice.random() < 0.4) for n in range(count)]
    apps, is_full = [], seed % 2
    for machine in machines:
        apps += [App(f"app{len(apps)}", machine.memory - 5.5)] * (is_full and dice.random() < 0.5)
        for _ in range(dice.randint(1, 3)):
            data_on = machine.name if machine != machines[0] and dice.random() < 0.5 else ""
            name, needs_gpu = f"app{len(apps)}", machine.has_gpu and dice.random() < 0.3
            large = App(name, dice.choice([0.5, 1, 1.75]), 1, dice.choice([0, 0.25, 0.5]), data_on, dice.choice([1, 25]), needs_gpu)
            apps.append(App(name, 0, 33) if dice.random() < 0.25 else large)
    return {machine.name: machine for machine in machines}, {app.name: app for app in apps}


def can_be_packed(pods, free):
    """Tries each placement. `pods`: what each one needs, and its machines."""
    if not pods:
        return True
    (needs, machines), *others = pods
    left = {name: [has - needed for has, needed in zip(free[name], needs, strict=True)] for name in machines}
    return any(min(left[name]) >= 0 and can_be_packed(others, free | {name: left[name]}) for name in sorted(left, key=left.get, reverse=True))


def has_room(free, machines, apps, relays, *, on_talos):
    """Relays and Pods without requests are only summed up."""
    pods = []
    for app in sorted(apps, key=lambda app: (not app.needs_gpu, -app.memory)):
        allowed = [name for name in free if machines[name].has_gpu >= app.needs_gpu and (on_talos or app.data_on in ("", name))]
        pods += [((app.memory, app.cpu, app.size * bool(app.data_on and on_talos), 1), allowed)] * app.replicas
    needs = [*(needs for needs, _ in pods), *[RELAY] * relays]
    sums_fit = all(sum(need[n] for need in needs) <= sum(has[n] for has in free.values()) for n in range(4))
    return sums_fit and can_be_packed([pod for pod in pods if pod[0][0]], free)


def assert_order_works(planned, machines, apps):
    k3s, talos = {name: (machine.memory, machine.cpu, 0, 110) for name, machine in machines.items()}, {}
    moved, committed, down, soaks_with_two = set(), set(), set(), 0
    relays = {}
    most_pods = 250 if "talos/max-pods.yaml" in planned.written else 110
    for row in planned.rows:
        for kind, name, state in row:
            if kind == "node" and k3s.pop(name, None):
                machine, is_control_plane = machines[name], name in planned.control_planes
                assert {app.name for app in apps.values() if app.data_on == name} <= committed
                assert talos or is_control_plane
                assert any(machines[other].is_server for other in k3s) or (not k3s and machine.is_server and committed == {*apps})
                taken = (1.4, 0.4, 5) if is_control_plane else (0.5, 0.15, 2)
                talos[name] = (machine.memory - taken[0], machine.cpu - taken[1], machine.disk * 0.85 - 6, most_pods - taken[2])
                down |= {line.object for line in planned.plan.accepted("waiting", f"node/{name}")}
            elif kind == "app":
                assert name in down or down <= moved
                moved.add(name)
                relays.setdefault(name, min(len(k3s), 2))  # a single node gets one Pod
            if moved:
                assert has_room(talos, machines, [apps[app] for app in moved], 2 + len(apps) - len(committed), on_talos=True), name
            if committed != {*apps}:
                assert has_room(k3s, machines, [apps[app] for app in {*apps} - committed - down], sum(relays.values()), on_talos=False), name
            committed |= {name} if state == "committed" else set()
        soaks_with_two += row[0][2] == "committed" and len({*talos} & {*planned.control_planes}) == 2
    assert (k3s, len(planned.control_planes)) == ({}, 1 if len(machines) == 2 else 3)
    assert all(apps[app].needs_gpu for app in down)
    for text in (planned.written, planned.proof().message):
        assert f"two control planes for {2 * soaks_with_two}d" in text if soaks_with_two else "two control planes" not in text


@pytest.mark.parametrize("first_seed", [0, 20])
def test_proposed_order_has_room_and_keeps_the_rules_or_names_an_obstacle(first_seed, tmp_path):
    with_several_machines = 0
    for seed in range(first_seed, first_seed + 20):
        machines, apps = random_home(seed)
        planned = Planned(tmp_path / str(seed), *machines.values(), *apps.values())
        assert planned.proof().passes != bool(planned.obstacles), seed
        if planned.proof().passes and "as large as their PVCs request" not in planned.proof().message:
            assert_order_works(planned, machines, apps)
            with_several_machines += any(phase.name.endswith("machines") for phase in planned.plan.phases)
    assert with_several_machines >= 5
