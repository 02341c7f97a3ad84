"""The lab's model of etcd members, compared with a real cluster of three: stops, starts, removals and additions in a random order.

After each action both have to agree on the error, the members, and whether writes are possible.
"""

import random
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from portkey_migrate.lab.machines.etcd import HEALTHY_AFTER, TIMED_OUT, Cluster, EtcdError, Member
from tests.servers.conformance.cluster import Supervisor
from tests.servers.conformance.etcd_members import ELECTION_TIMEOUT, EtcdRefused, RealEtcd

ACTIONS = 9
_SETTLED_AFTER = 2 * ELECTION_TIMEOUT + 1.0


@pytest.fixture(scope="module")
def program(programs: dict[str, Path]) -> Path:
    return programs["etcd"]


@pytest.fixture(scope="module")
def supervisor() -> Iterator[Supervisor]:
    with Supervisor() as new_supervisor:
        yield new_supervisor


class Both:
    """The same cluster twice: real, and as the lab models it."""

    def __init__(self, supervisor: Supervisor, program: Path, seed: int) -> None:
        self.rng = random.Random(seed)  # noqa: S311 (repeatable by its seed)
        self.model = Cluster(random.Random(seed), ELECTION_TIMEOUT)  # noqa: S311 (repeatable by its seed)
        names = ["m0", "m1", "m2"]
        self.real = RealEtcd(supervisor, program, f"seed{seed}", names)
        now = time.monotonic()
        for name in names:
            member = Member(name, name, self.real.address(name), up_since=now)
            self.model.members[name] = member
        self.model.leader = self.real.leader()
        self.log: list[str] = []

    def running(self) -> list[Member]:
        return [one for one in self.model.members.values() if one.up_since is not None]

    def asked(self) -> str:
        """The voter that runs longest, as in the model."""
        return min((one for one in self.running() if not one.learner), key=lambda one: (one.up_since, one.id)).name

    def possible_actions(self) -> list[tuple[str, str]]:
        voters = [one for one in self.running() if not one.learner]
        actions = [("start", one.name) for one in self.model.members.values() if one.up_since is None]
        if len(voters) > 1:
            actions += [(action, one.name) for one in voters for action in ("stop", "stop and remove", "remove")]
            actions += [("remove", one.name) for one in self.model.members.values() if one.up_since is None]
        if len(self.model.members) < 4:
            actions += [("add", f"m{len(self.real.ports)}")] * 2
        actions += [("promote", one.name) for one in self.model.members.values() if one.learner and one.up_since is not None] * 3
        return actions

    def act(self, action: str, name: str) -> None:
        """Does one action in both, and compares the errors."""
        if "stop" in action:
            self.model.stop(time.monotonic(), name)
            self.real.stop(name)
        if action == "start":
            self.model.start(time.monotonic(), name)
            cluster = [(one.name, one.address) for one in self.model.members.values()]
            self.real.start(name, cluster)
        if action == "add":
            self.real.reserve(name)
        if "stop" != action != "start":
            verb = action.rpartition(" ")[2]
            asked = self.asked()  # before the model removes it
            expected, answer = self._model(verb, name), self._ask(verb, name, asked)
            self.log.append(f"    {expected or 'done'} | {answer or 'done'}")
            assert expected == answer, "\n".join(self.log)
        for member in self.model.expelled:
            self.real.stop(member)  # its process has ended, or ends now
        self.model.expelled.clear()

    def _model(self, verb: str, name: str) -> str:
        now = time.monotonic()
        try:
            if verb == "add":
                member = self.model.add(now, name, self.real.address(name))
                self.model.members[name] = self.model.members.pop(member.id)
                member.id = name
            elif verb == "promote":
                self.model.promote(now, name)
            else:
                self.model.remove(now, name)
        except EtcdError as error:
            return str(error)
        return ""

    def _ask(self, verb: str, name: str, asked: str) -> str:
        try:
            if verb == "add":
                self.real.ask(asked, "cluster/member/add", {"peerURLs": [self.real.address(name)], "isLearner": True})
            else:
                self.real.ask(asked, f"cluster/member/{verb}", {"ID": self.real.members(asked)[self.real.address(name)]["ID"]})
        except EtcdRefused as error:
            if (verb, name) == ("remove", asked) and "server stopped" in str(error):
                return ""  # a member that removes itself can stop before it replies; `compare` sees whether it is gone
            return TIMED_OUT if "timed out" in str(error) else str(error)
        return ""

    def compare(self) -> None:
        time.sleep(_SETTLED_AFTER)
        now = time.monotonic()
        expected = self.model.accepts_writes(now)
        writes = self.real.accepts_writes()
        members = {address: (one.get("name", ""), one.get("isLearner", False)) for address, one in self.real.members(self.asked()).items()}
        modelled = {one.address: (one.name if one.joined else "", one.learner) for one in self.model.members.values()}
        self.log.append(f"    writes {expected} | {writes}, members {sorted(modelled.values())} | {sorted(members.values())}")
        assert (expected, modelled) == (writes, members), "\n".join(self.log)

    def wait_for_clear_health(self) -> None:
        """A member that has run for about as long as the limit can count either way. Half of the time, waits until all count as healthy."""
        newest = max(one.up_since or 0.0 for one in self.running())
        age = time.monotonic() - newest
        if age < HEALTHY_AFTER + 1 and (self.rng.random() < 0.5 or age > HEALTHY_AFTER - 1):
            time.sleep(HEALTHY_AFTER + 1 - age)


@pytest.mark.parametrize("seed", [1, 2, 3])
def test_members_change_as_in_a_real_cluster(seed: int, supervisor: Supervisor, program: Path) -> None:
    both = Both(supervisor, program, seed)
    for _ in range(ACTIONS):
        both.wait_for_clear_health()
        action, name = both.rng.choice(both.possible_actions())
        both.log.append(f"{action} {name}")
        both.act(action, name)
        both.compare()


def test_removal_that_timed_out_takes_effect_when_the_member_returns(supervisor: Supervisor, program: Path) -> None:
    """Of two members one is stopped and removed at once: the order that a conversion must avoid."""
    both = Both(supervisor, program, 100)
    time.sleep(HEALTHY_AFTER + 1)
    both.act("remove", "m0")
    both.compare()
    both.act("stop and remove", "m1")
    both.compare()
    assert not both.model.accepts_writes(time.monotonic())
    assert "m1" in both.model.members
    both.act("start", "m1")
    both.compare()
    assert "m1" not in both.model.members
