"""Answers the questions of the engine from the command line, the terminal, or the lab's policy."""

from collections.abc import Callable
from dataclasses import dataclass

from portkey_migrate.core.open_question import OpenQuestion
from portkey_migrate.core.ports import OperatorPrompt

Prompt = Callable[[str], str]


@dataclass(frozen=True)
class Options:
    """Options from the command line or the environment."""

    source_context: str = ""
    target_context: str = ""
    kubeconfig: str = ""
    yes: bool = False
    confirm: str = ""
    talos_is_off: bool = False
    without_copy: bool = False
    overwrite: bool = False
    keep_in_volume: bool = False
    from_snapshots: bool = False
    unverified: bool | None = None  # accept servers whose TLS certificate is not verified; None: as pinned
    prompt: Prompt | None = None  # asks on the terminal; None: there is no terminal
    hidden_prompt: Prompt | None = None  # like `prompt`, for a passphrase


@dataclass
class Prompter:
    """Answers questions from `-y` and `--confirm`, else from the terminal, else from the lab's policy."""

    options: Options
    policy: OperatorPrompt | None

    def can_answer(self, *, severe: bool, name: str = "") -> bool:
        given = (bool(name) and self.options.confirm == name) if severe else self.options.yes
        return bool(given or self.options.prompt is not None or self.policy is not None)

    def confirm(self, question: str) -> bool:
        if self.options.yes:
            return True
        if self.options.prompt is not None:
            return self.options.prompt(f"{question} [y/N] ").strip().lower() in ("y", "yes")
        return self.policy is not None and self.policy.confirm(question)

    def confirm_typed(self, question: str, name: str) -> bool:
        if self.options.confirm:
            return self.options.confirm == name
        if self.options.prompt is not None:
            return self.options.prompt(f'{question} Type "{name}" to confirm: ').strip() == name
        return self.policy is not None and self.policy.confirm_typed(question, name)

    def answer(self, question: str, name: str = "") -> str | None:
        if name and self.options.confirm == name:
            return name
        if self.options.prompt is None:
            return self.policy.answer(question) if self.policy is not None else None
        if not isinstance(question, OpenQuestion):
            line = self.options.prompt(f"{question} [y/N] ")
        elif not (line := self.options.prompt(question.followed_by("[y/N]"))):  # the question has closed, or the terminal has
            return None
        return line.strip() if line.strip().lower() in ("y", "yes") else ""
