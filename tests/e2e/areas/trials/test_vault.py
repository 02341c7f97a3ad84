"""The real Vault, which starts sealed. Its owner has the keys, and types only what `migrate` prints."""

import re
import signal
from contextlib import ExitStack

import pytest
import yaml

from tests.e2e.apps.home import Home
from tests.e2e.operating import PLAN_NAME
from tests.e2e.runbook import blocks_of

ASKED = re.compile(r"Pod vault-0 (?P<place>[\w ]+) has started, and needs you\..* run: (?P<command>.*) Have you entered")


class Owner:
    """Agrees to each move. After the keys, the question has to close by itself."""

    def __init__(self, vault, away=""):
        self.vault = vault
        self.away = away  # the place at which the owner does nothing
        self.places = []
        self.confirmations = []

    def answer(self, question):
        asked = ASKED.search(question)
        if asked is None:
            self.confirmations.append(question)
            return "y"
        self.places.append(asked["place"])
        if asked["place"] != self.away:
            self.vault.unseal(asked["command"])
        return None


@pytest.fixture
def home(case):
    with ExitStack() as stack:
        for cluster in case.clusters:
            stack.callback(cluster.kubectl, "delete", "clusterrolebinding", "vault-server-binding", "--ignore-not-found")
        yield Home(case, ["vault"], stack)


def earlier_plan_gets_the_lines_to_paste(case):
    file = case.folder / "phases" / "apps.yaml"
    written = file.read_text()
    plan = yaml.safe_load(written)
    proposed = plan["apps"]["vault"].pop("after-start")
    file.write_text(yaml.safe_dump(plan))
    assert "starts-need-no-person vault starts sealed" in case.migrate("preflight app vault")
    printed = re.search(r"(?ms)^ *after-start:$.*until: ready", case.last_output)
    assert yaml.safe_load(printed[0]) == {"after-start": proposed}
    file.write_text(written)


def move(case, vault):
    case.migrate("advance app vault -y")
    assert "no terminal" in case.migrate("advance app vault -y", status=2)
    owner = Owner(vault)
    output = case.migrate("advance app vault", answer=owner.answer)
    is_tried = case.target.has_cilium  # no other network of the site can isolate a trial
    assert ("The trial of app/vault passed" in output) == is_tried
    assert owner.places == (["of the trial", "on Talos"] if is_tried else ["on Talos"])
    assert "- A rollback needs you too, even an automatic one." in owner.confirmations[-1]
    assert "not counting your manual work" in owner.confirmations[-1]


def roll_back_with_a_kill_at_the_question(case, vault):
    in_runbook = next(block.strip() for block in blocks_of(case, "vault") if "unseal" in block)
    absent = Owner(vault, away="on K3s")
    case.migrate("rollback app vault", answer=absent.answer, kill_when=lambda: absent.places, status=-signal.SIGKILL)
    assert "needs you after its start on K3s" in absent.confirmations[-1]
    owner = Owner(vault)
    assert in_runbook in case.migrate("rollback app vault", answer=owner.answer)
    assert owner.places == ["on K3s"]


def miss_the_question_on_talos(case, vault):
    case.edit("apps.yaml", {"apps": {"vault": {"outage": "3m", "trial": "skip"}}})
    owner = Owner(vault, away="on Talos")
    assert "no time for a rollback" in case.migrate("advance app vault -y", answer=owner.answer, status=6)
    assert owner.places in (["on Talos", "on K3s"], ["on K3s"])  # on a busy computer, the limit can come before the Pod


def test_sealed_vault_moves_and_comes_back_with_only_the_printed_commands(home):
    case = home.case
    vault = home.clients["vault"]
    assert home.faults == []
    case.migrate("init --source-context attic --target-context cellar")
    case.migrate(f"pin --replace --confirm {PLAN_NAME}")
    earlier_plan_gets_the_lines_to_paste(case)
    vault.is_busy = True
    for part in (move, roll_back_with_a_kill_at_the_question, miss_the_question_on_talos):
        part(case, vault)
        home.check_writes(vault, f"after {part.__name__}")
        home.check_requests(vault)
    assert home.all_faults() == []
