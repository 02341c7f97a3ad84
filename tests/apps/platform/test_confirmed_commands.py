"""A plan may come from somebody else. Its commands run only after the operator has confirmed exactly these."""

from dataclasses import replace
from types import SimpleNamespace
from typing import Any

import pytest

from portkey_migrate.commands.report.progress.progress import Progress
from portkey_migrate.commands.session.prompts import Options, Prompter
from portkey_migrate.core.errors import NoTarget, Refused, Usage
from portkey_migrate.core.model import Phase, PhaseItem
from portkey_migrate.moves.control.phases import Phases
from portkey_migrate.moves.control.transitions import Outcome
from portkey_migrate.moves.questions import questions
from tests.support.console import INSTALL, Console
from tests.support.journals import EMPTY_PLAN


@pytest.fixture
def real(console: Console) -> Console:
    """The commands of a lab are simulated, so only others have to be confirmed."""
    console.world = "real"
    return console


def test_new_commands_are_shown_and_confirmed_once(real: Console) -> None:
    real.operator.answers = ["yes"]
    assert isinstance(real.advance(), Outcome)
    shown = "\n".join(line for event in real.events for line in Progress().lines(event) if event["event"] == "commands")
    assert "install-cilium, run: helm upgrade --install cilium '{repo}/cilium' --values '{repo}/cilium.yaml' --kube-context '{target}'" in shown
    assert "install-cilium, undo: helm uninstall cilium" in shown
    assert isinstance(real.rollback(), Outcome)
    assert isinstance(real.advance(), Outcome)
    assert len(real.operator.questions) == 1


@pytest.mark.parametrize("role", ["run", "undo"])
def test_changed_command_has_to_be_confirmed_again(real: Console, role: str) -> None:
    real.operator.answers = ["yes"]
    real.advance()
    real.rollback()
    real.change_task(**{role: ((*INSTALL, "--set", "a=b"),)})
    assert isinstance(real.advance(), Usage)
    assert len(real.machine.ran) == 2


def test_command_in_done_does_not_run_before_it_is_confirmed(real: Console) -> None:
    real.operator.answers = [""]
    assert isinstance(real.advance(), Refused)
    assert real.machine.attended == []


def test_without_a_terminal_the_digest_of_the_commands_confirms_them(real: Console) -> None:
    """`-y` does not, and neither does the digest of other commands."""
    refused = real.advance()
    assert isinstance(refused, Usage)
    real.operator.confirm_option = refused.hint.rpartition(" ")[2]
    real.change_task(run=(("rm", "-r", "/"),))
    assert isinstance(real.advance(), Usage)
    real.change_task(run=(INSTALL,))
    assert isinstance(real.advance(), Outcome)
    assert real.machine.ran[0][0] == "helm"


def test_confirmation_is_ignored_if_others_can_read_its_file(real: Console) -> None:
    """Git does not restore the mode 0600, so such a file may come from a repository."""
    real.operator.answers = ["yes"]
    real.advance()
    real.rollback()
    from portkey_migrate.journal import trust

    (file,) = (trust.own_folder() / "commands").iterdir()
    file.chmod(0o644)
    assert isinstance(real.advance(), Usage)


def test_yes_option_does_not_confirm_commands() -> None:
    """`-y` answers the questions of a move, and the plan may come from somebody else."""
    prompter = Prompter(Options(yes=True), None)
    assert prompter.confirm("Continue?")
    assert prompter.answer("May they run on this machine?", "0123456789ab") is None


def test_commands_for_talos_are_refused_before_the_question_while_that_has_no_context(monkeypatch: pytest.MonkeyPatch) -> None:
    """The operator is not asked about commands that could not run."""

    class Systems(dict[str, Any]):
        def __missing__(self, name: str) -> Any:
            raise NoTarget(f"no context is set for the {name}")

    subjects = SimpleNamespace(
        journal=None,
        plan=EMPTY_PLAN,
        ports=SimpleNamespace(operator=None),
        find=lambda _: None,
        connect=lambda: (Systems(), {}),
        method=lambda _: SimpleNamespace(connects=False),
    )
    phases = Phases(SimpleNamespace(subjects=subjects, say=None))  # type: ignore[arg-type] # the part that this test uses
    monkeypatch.setattr(phases, "_own_commands", lambda _: [SimpleNamespace(words=("kubectl", "--context={target}"))])
    monkeypatch.setattr(questions, "confirm_commands", lambda *_: pytest.fail("the operator was asked"))
    with pytest.raises(NoTarget):
        phases._begin_items(SimpleNamespace(id="phase/first"), [])


@pytest.fixture
def advance_phase(real):
    """Advances a phase with two tasks, one after the other, as an operator with these options."""
    real.other_tasks = [replace(real.task, name="install-more")]
    real.phases = (Phase("platform", "", tuple((PhaseItem(f"task/{name}", "done"),) for name in ("install-cilium", "install-more"))),)

    def advance(**options):
        real.operator = Prompter(Options(**options), None)
        return real.run(lambda transitions: Phases(transitions).advance())

    return advance


def test_phase_shows_all_its_commands_and_asks_once(real, advance_phase):
    asked = []
    assert advance_phase(prompt=lambda question: asked.append(question) or "y").state == "closed"
    (shown,) = (event["commands"] for event in real.events if event["event"] == "commands")
    assert (len(asked), {line.partition(",")[0] for line in shown}) == (1, {"install-cilium", "install-more"})


def test_one_digest_confirms_a_whole_phase(advance_phase):
    assert advance_phase(confirm=advance_phase().hint.rpartition(" ")[2]).state == "closed"


def test_digest_of_the_first_task_confirms_only_that_task(real, advance_phase):
    """Scripts that were written for earlier releases have such digests."""
    refused = advance_phase(confirm=real.advance().hint.rpartition(" ")[2])
    assert real.machine.installed
    assert refused.what.startswith("the commands of install-more are not confirmed")
