"""A question that does not hold up the command: it ends by itself when its answer is no longer needed."""

from collections.abc import Callable
from typing import Self


class OpenQuestion(str):  # noqa: SLOT000 (a text cannot have slots)
    """A question about work that the operator does in another terminal. It is a text, so that it passes through each prompt."""

    heading: str
    command: str  # for the operator to copy; "": there is none
    is_open: Callable[[], bool]  # a terminal calls it about once a second, and stops asking when it is false

    def __new__(cls, text: str, heading: str, command: str, is_open: Callable[[], bool]) -> Self:
        question = super().__new__(cls, text)
        question.heading = heading
        question.command = command
        question.is_open = is_open
        return question

    def followed_by(self, choices: str) -> OpenQuestion:
        return OpenQuestion(f"{self} {choices}", self.heading, self.command, self.is_open)
