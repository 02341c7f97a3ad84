"""Fixtures that write and load plans, and the names that these plans may use."""

from collections.abc import Callable, Mapping
from pathlib import Path

import pytest

from portkey_migrate.commands.session.plan_files import names
from portkey_migrate.core.errors import PlanInvalid
from portkey_migrate.core.model import NEW_NODE, Plan
from portkey_migrate.core.plan.loader import load
from portkey_migrate.core.plan.names import Names
from portkey_migrate.moves import kinds

REPOSITORY = Path(__file__).parents[3]
STATES: Mapping[str, tuple[str, ...]] = {
    **{name: kind.lifecycle.states for name, kind in kinds.KINDS.items()},
    "new-node": kinds.lifecycle("node", NEW_NODE).states,
}

NAMES = Names(
    methods=frozenset({"stateless", "handover", "shared", "database", "copy", "singleton"}),
    checks=frozenset({"gitops-stays-paused", "retain-is-rendered"}),
    tasks=frozenset({"install-tea", "vm-snapshots"}),
    states=STATES,
    app_gates=kinds.lifecycle("app", "").gates,
)

FILES = {
    "migration.yaml": """\
schema: portkey.dev/v1
name: small
timezone: Europe/Berlin
source: {kind: k3s}
target: {kind: talos}
nodes:
  one: {vm: 101, becomes: controlplane}
  two: {vm: 102, becomes: worker, new: {host: pve, ip: 10.0.0.2, cpu: 2, memory: 4096}}
""",
    "apps.yaml": """\
defaults: {outage: 5m, soak: 2h}
apps:
  alpha:
    method: stateless
  beta:
    method: stateless
    outage: 1m
    needs: {app/alpha: committed}
""",
    "1-first.yaml": """\
goal: Alpha first
do:
  - {task: users-are-informed, ask: "Do they?"}
  - app: alpha
  - app: beta
""",
}

Write = Callable[[Mapping[str, str | bytes | None]], Path]
Faults = Callable[[Mapping[str, str | bytes | None]], list[str]]


@pytest.fixture
def write(tmp_path: Path) -> Write:
    """Writes the small plan and returns its folder. Files can be replaced, or omitted with None."""

    def write_files(files: Mapping[str, str | bytes | None]) -> Path:
        folder = tmp_path / "home" / "phases"
        folder.mkdir(parents=True, exist_ok=True)
        for name, text in {**FILES, **files}.items():
            if text is not None:
                (folder / name).write_bytes(text.encode() if isinstance(text, str) else text)
        return folder.parent

    return write_files


@pytest.fixture
def faults(write: Write) -> Faults:
    """Returns the faults of the small plan after some files were replaced."""

    def load_faults(files: Mapping[str, str | bytes | None]) -> list[str]:
        with pytest.raises(PlanInvalid) as caught:
            load(write(files), NAMES)
        return list(caught.value.faults)

    return load_faults


@pytest.fixture
def load_plan(write: Write) -> Callable[[Mapping[str, str | bytes | None]], Plan]:
    """Loads the small plan after some files were replaced."""
    return lambda files: load(write(files), NAMES)


@pytest.fixture
def shipped() -> Plan:
    """The plan in `phases/`."""
    return load(REPOSITORY, names())


@pytest.fixture
def two_apps() -> Plan:
    """The plan with two apps that the end-to-end tests complete."""
    return load(REPOSITORY / "tests" / "plans" / "two-apps", names())
