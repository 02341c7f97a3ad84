"""Two clusters with the lab's API, and operators with sealed journals who run in this process."""

import json
import os
import random
import shutil
from contextlib import ExitStack, contextmanager
from datetime import UTC, datetime
from email.utils import formatdate
from unittest.mock import patch

import pytest

from portkey_migrate.commands.session.leases import Leases
from portkey_migrate.commands.session.session import Options, Prompter
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.ports import Ports
from portkey_migrate.journal.acceptance import accept
from portkey_migrate.journal.rows import NewRow
from portkey_migrate.journal.writer import Journal
from portkey_migrate.lab.api.message import Request
from portkey_migrate.lab.api.rights import ADMIN, User
from portkey_migrate.lab.api.serve import handle
from portkey_migrate.lab.objects.store import Store, Writer
from portkey_migrate.moves.kinds import lifecycle
from portkey_migrate.systems.kube.http_client import ApiReply, RequestFailed
from portkey_migrate.systems.local.real import RealIds
from tests.support.journals import CHANGE, plan_of

SIDES = ("source", "target")


class Home:
    """The clusters, and the true time."""

    def __init__(self, folder):
        self.folder, self.now = folder, 1_768_051_800.0
        self.store = Store(self, random.Random(1))  # noqa: S311 (reproducible by its seed, not for security)
        self.tokens = {side: {"t": User("mover", (), (ADMIN,))} for side in SIDES}
        self.kubes = {side: Kube(self, side) for side in SIDES}
        self.requests = []
        for side in SIDES:
            self.store.add_cluster(side)
            self.store.create(side, "Namespace", {"metadata": {"name": "kube-system"}}, Writer("world"))

    def lease(self, side):
        return self.store.get(side, "Lease", "kube-system", "portkey-migrate")

    def holders(self):
        return [lease and lease["spec"]["holderIdentity"].partition("@")[0] for lease in map(self.lease, SIDES)]

    def connected(self, *sides):
        return self.kubes, {side: (side, "") for side in sides or SIDES}

    def operator(self, name, copy_of=None):
        operator = Operator(self, name)
        if copy_of is not None:
            shutil.copytree(copy_of.state, operator.state)
            with operator.own_computer():
                accept(operator.state, operator, operator)
        return operator


class Kube:
    def __init__(self, home, side):
        self.home, self.side = home, side
        self.is_silent = False
        self.has_answered = False
        self.loses_reply_to = ""  # a method, once
        self.before = {}  # a method → what happens once, just before its request arrives

    def require_answer(self):
        if self.is_silent:
            raise Unreachable(f"the {self.side} cluster does not answer", is_outage=self.has_answered)

    def call_once(self, method, path, body, timeout):
        self.home.requests.append((self.side, method))
        if self.is_silent:
            self.home.now += timeout
            raise RequestFailed("timed out", timed_out=True)
        self.before.pop(method, lambda: None)()
        headers = {"Authorization": "Bearer t", "Content-Type": "application/merge-patch+json" if method == "PATCH" else "application/json"}
        response = handle(self.home, self.side, Request.of(method, path, headers, json.dumps(body).encode() if body else b""))
        if self.loses_reply_to == method:
            self.loses_reply_to = ""
            raise RequestFailed("reset", timed_out=False)
        return ApiReply(response.status, response.body, formatdate(self.home.now, usegmt=True))

    def list(self, kind):
        return self.home.store.list(self.side, kind), ""

    def close(self):
        pass


class Operator(RealIds):
    """An operator with a folder, and the clock and the threads of their computer."""

    def __init__(self, home, name):
        self.home, self.name, self.state = home, name, home.folder / name
        self.clock_is_ahead = self.suspended = 0.0
        self.notes = []
        self.renew = None  # what the background thread does at each interval

    def who(self):
        return self.name

    def now(self):
        return datetime.fromtimestamp(self.home.now + self.clock_is_ahead, UTC)

    def monotonic(self):
        return self.home.now - self.suspended

    def sleep(self, seconds):
        self.home.now += seconds

    @contextmanager
    def repeating(self, job, interval):
        self.renew = job
        yield

    def own_computer(self):
        return patch.dict(os.environ, XDG_STATE_HOME=str(self.home.folder / f"home-of-{self.name}"))

    @contextmanager
    def command(self, *, confirm="", rolls_back=False, is_killed=False):
        with self.own_computer(), Journal.open(self.state, world="real", clock=self, ids=self) as journal, ExitStack() as held:
            journal.seed(plan_of("a", "b", "c"), lifecycle)
            for side in SIDES:
                journal.pin(side, side, "", self.name)
            ports = Ports(self, self, None, None, self, Prompter(Options(confirm=confirm), None))
            leases = Leases("home", journal, ports, lambda event: self.notes.append(event["text"]), lambda: "advance", rolls_back)
            if not is_killed:
                held.enter_context(leases.kept())
            yield leases

    def moves(self, app, **options):
        """Runs a command that changes something."""
        with self.command(**options) as leases:
            leases.hold(self.home.connected())
            change(leases, app)


def change(leases, app):
    """Records a transition with one attempt."""
    leases.check("source")
    journal, states = leases.journal, {"leaves": "planned", "reaches": "prepared"}
    move = journal.begin(f"app/{app}", **states, direction="forward", method="stateless", rows=[NewRow("scale", {})], plan_hash="", found={})
    journal.attempt(journal.rows(move.id)[0], CHANGE, (), "1")
    journal.end_transition(move.id, state="prepared", outcome="done")


@pytest.fixture
def home(folder_in_memory):
    return Home(folder_in_memory)


@pytest.fixture
def anna(home):
    """An operator whose migration is under way."""
    operator = home.operator("anna")
    operator.moves("a")
    return operator
