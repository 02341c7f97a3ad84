"""One home and one `migrate init` for several tests of an area. Each test brings its own apps, and the home has those of the selected tests."""

from contextlib import ExitStack
from dataclasses import dataclass, field
from functools import reduce

import pytest

from tests.e2e.case import CASES
from tests.e2e.operating import merged


@dataclass(frozen=True)
class Renamed:
    """The manifest of an app, with another name in the place of the app's."""

    app: str
    name: str

    def __call__(self, case):
        case.source.kubectl("apply", "--filename=-", stdin=(CASES / f"{self.app}.yaml").read_text().replace(self.app, self.name))


@dataclass(frozen=True)
class Share:
    """What one test needs of its home."""

    #: Files of `cases/`, and functions of the case. A part that several tests name is applied once.
    parts: tuple
    #: Keys for the plan, by app.
    settings: dict = field(default_factory=dict)
    #: Like `settings`, for the keys that `init` leaves to decide. The plan has them from the start, because it is invalid without them.
    decisions: dict = field(default_factory=dict)
    #: Whether the apps keep their trials.
    trials: bool = False
    #: True: each path of the Ingresses gets a user. False: the test starts its users. Or the app of each URL.
    users: bool | dict = True


def in_home(name, *parts, **options):
    """Marks a test whose `case` is a shared home, with the parts deployed, the plan written and the users started. `Share` has the options."""
    return pytest.mark.home(name, Share(parts, **options))


def share_of(item):
    return item.get_closest_marker("home").args[1]


def _namespaces_of(name, app):
    return {selector["namespace"] for selector in app.get("select", ())} or {name}


class SharedHome:
    """The home that is on the shared clusters now."""

    def __init__(self, open_case):
        self._open_case = open_case
        self._stack = ExitStack()
        self._case = None
        self._namespaces = {}  # that each part has created

    def enter(self, shares):
        """Returns the case for the first share. If the home is not open, it is built for the others too."""
        if self._case is None:
            self._build(shares)
        case = self._case
        share = shares[0]
        case.own_namespaces = set().union(*(self._namespaces[part] for part in share.parts))
        own_apps = [name for name, app in case.planned_apps().items() if _namespaces_of(name, app) & case.own_namespaces]
        case.edit("apps.yaml", {"apps": {name: {"called": True, "trial": "run" if share.trials else "skip"} for name in own_apps}})
        case.edit("apps.yaml", {"apps": share.settings})
        if share.users:
            case.start_users(None if share.users is True else share.users)
        return case

    def _build(self, shares):
        self._case = case = self._stack.enter_context(self._open_case())
        for share in shares:
            for part in share.parts:
                if part not in self._namespaces:
                    self._apply(part)
        case.source.wait_for_workloads(*case.new_namespaces())
        case.addresses_of_ingresses(case.new_namespaces())
        case.init(**reduce(merged, (share.decisions for share in shares)))
        # An app gets no stand-in before its test, which then finds nothing of it on Talos.
        case.edit("apps.yaml", {"apps": {name: {"called": False} for name in case.planned_apps()}})

    def _apply(self, part):
        before = self._case.new_namespaces()
        if callable(part):
            part(self._case)
        else:
            self._case.apply(part)
        self._namespaces[part] = self._case.new_namespaces() - before

    def close(self):
        self._case = None
        self._namespaces = {}
        self._stack.close()
