"""`migrate init`: what was found on K3s, and what `--replan` has changed in the plan."""

from collections.abc import Mapping, Sequence
from itertools import chain
from typing import Any, NamedTuple

from portkey_migrate.commands.report import obstacles
from portkey_migrate.commands.report.drawing.first_screen import Detail, brief, fitted, rest_line
from portkey_migrate.commands.report.drawing.pages import Block, Command, Line, Verbatim
from portkey_migrate.commands.report.rehearsal import WHOLE_EXAMPLE
from portkey_migrate.core import soaks
from portkey_migrate.core.text import count, listed

_REPLAN = Command("migrate init --replan", "updates the plan, and keeps your edits")


class _Topic(NamedTuple):
    """A warning in one sentence, and with all its lines."""

    sentence: str
    in_full: Sequence[Block]

    def blocks(self, detail: Detail) -> Sequence[Block]:
        if detail is Detail.BRIEF:
            return [Line(brief(self.sentence), prefix="! ")]
        return self.in_full if detail is Detail.FULL else ()


def _warning(sentence: str) -> _Topic:
    return _Topic(sentence, [Line(sentence, prefix="! ")])


class InitPage(NamedTuple):
    """`migrate init`: what its reader may not know about their home, and what was written.

    `result`: see `commands/session/init.py`.
    """

    result: Any

    def names(self) -> list[str]:
        return list(self.result.written)

    def document(self) -> dict[str, Any]:
        values = self.result._asdict()
        of_the_order = [obstacles.sentence(*obstacle) for obstacle in self.result.obstacles]
        values["warnings"] = [*of_the_order, *values.pop("demands"), *self.result.warnings]
        values["obstacles"] = obstacles.document(self.result.obstacles)
        return {"kind": "Init", "durationSeconds": values.pop("seconds"), **values}

    def blocks(self, *, wide: bool) -> list[Block]:
        """What the owner has to decide or do comes first."""
        result = self.result
        urgent = [_Topic(f"{obstacle.cause}.", [*obstacles.blocks(*obstacle), Line()]) for obstacle in result.obstacles]
        if unread := access_blocks(result.unread):
            urgent.append(_Topic(f"{listed(result.unread['machines'])} could not be read.", unread))
        if result.decisions:
            urgent.append(_warning(f"The plan leaves {count(len(result.decisions), 'value')} for you to decide: {listed(result.decisions)}."))
        urgent += map(_warning, result.demands)
        topics = [*urgent, *map(_warning, result.warnings)]
        end = self._written() if result.changes is None else self._changes()

        def draw(details: Sequence[Detail]) -> list[Block]:
            found = [*chain.from_iterable(map(_Topic.blocks, topics, details, strict=True)), *rest_line(details, "migrate init -o wide")]
            gap = [Line()] if found and found[-1] != Line() else []
            return [Line(f"{result.read}."), Line(), *found, *gap, *end]

        return draw([Detail.FULL] * len(topics)) if wide else fitted(draw, len(urgent), len(topics) - len(urgent))

    def _written(self) -> list[Block]:
        result = self.result
        folders = {path.partition("/")[0]: None for path in result.written}
        written = f"wrote {count(len(result.written), 'file')} to {listed([f'{one}/' for one in folders])}. Review and edit them."
        out: list[Block] = [Line(written, prefix="✔ ")]
        out += [Line(sentence, prefix="· ") for sentence in soaks.sentences(result.seconds, "This plan")]
        if result.kept:
            out.append(Line(f"not changed, because they exist: {', '.join(result.kept)}", prefix="· "))
        if not result.has_target:
            text = "no Talos cluster was read. If you have one, run: migrate init --replan --target-context NAME"
            out.append(Line(text, prefix="· "))
        if result.settings:
            out.append(Line(f"wrote the contexts of your clusters to {result.settings}", prefix="✔ "))
        if result.is_example:
            return [*out, Line("To simulate its clusters in this shell:"), Command(f'eval "$(migrate lab up --world {WHOLE_EXAMPLE})"')]
        return [*out, *upload_blocks(result.upload), *self._other_strategy(), self._next()]

    def _other_strategy(self) -> list[Block]:
        if not self.result.needs_other_strategy:
            return []
        replan = Command("migrate init --replan --strategy all-at-once", label="  ")
        return [Line(), Line("To plan an all-at-once migration:"), replan, Line("To keep this plan:")]

    def _next(self) -> Command:
        if self.result.obstacles:
            return obstacles.AFTERWARDS
        if self.result.faults and not self.result.undecided:
            return Command("migrate preflight", "lists all faults")
        return next_command(self.result.undecided)

    def _changes(self) -> list[Block]:
        if not self.result.changes:
            same = "nothing has changed since the plan was written"
            same = "phases/apps.yaml contains every app of K3s" if self.result.compares_apps_only else same
            return [Line(same, prefix="✔ "), self._next()]
        out: list[Block] = [Line("Since the plan was written:"), *(Line(one, prefix="~ ") for one in self.result.changes)]
        if self.result.entries:
            out += [Line(), Line("phases/apps.yaml lacks:"), Verbatim(tuple(self.result.entries), "yaml")]
        out += [Line(), Line("phases/ was not changed.")]
        return [*out, *self._other_strategy(), self._next()] if self.result.needs_other_strategy else [*out, _REPLAN]


def next_command(undecided: int) -> Command:
    return Command("migrate preflight", f"lists {count(undecided, 'value')} for you to decide" if undecided else "runs the checks; changes nothing")


def upload_blocks(lines: Sequence[str]) -> list[Block]:
    if not lines:
        return []
    return [Line(), Line("To let the Image Factory build Talos for your machines, run once:"), Verbatim(tuple(lines), "sh"), Line()]


def access_blocks(unread: Mapping[str, Any] | None) -> list[Block]:
    if unread is None:
        return []
    out: list[Block] = [Line(f"{listed(unread['machines'])} could not be read: {unread['reason']}", prefix="! ")]
    if unread["command"]:
        out += [Line("This has to work without a prompt:"), Command(unread["command"], label="  ")]
    if unread["advice"]:
        out.append(Line(f"To give access, {unread['advice']}."))
    if unread["settings"]:
        example = 'hosts: {ssh: [ssh, "USER@{address}"], sudo: true}'
        out += [Line(f"For a user other than root, add to {unread['settings']}:"), Verbatim((example,), "yaml")]
    return [*out, Line("Then `migrate init --replan` fills in the values that it can read from the nodes."), Line()]


# ---- `--replan` ----


_MARKS = {"add": "+ ", "change": "~ ", "remove": "- "}


class ReplanPage(NamedTuple):
    """`result`: see `commands/session/replan.py`."""

    result: Any

    def names(self) -> list[str]:
        return [*dict.fromkeys(change["place"] for change in self.result.changes)]

    def document(self) -> dict[str, Any]:
        return {"kind": "Replan", **self.result._asdict(), "obstacles": obstacles.document(self.result.obstacles)}

    def blocks(self, *, wide: bool) -> list[Block]:
        result = self.result
        out: list[Block] = [Line(f"{result.read}."), Line()]
        out += map(_line, result.changes)
        out += [Line()] if result.changes else []
        out += [Line(sentence, prefix="· ") for sentence in (*result.kept, *self._limits())]
        out += obstacles.all_blocks(result.obstacles)
        if result.is_dry_run and result.changes:
            return [*out, Line("Nothing was written. To make these changes, leave out --dry-run.")]
        done = f"made {count(len(result.changes), 'change')}. The previous files are in {result.previous}"
        out.append(Line(done if result.changes else "the plan needs no change", prefix="✔ "))
        next_one = obstacles.AFTERWARDS if any(obstacle.fixes for obstacle in result.obstacles) else next_command(result.undecided)
        return [*out, *upload_blocks(result.upload), *access_blocks(result.unread), next_one]

    def _limits(self) -> list[str]:
        if self.result.is_under_way:
            return ["the migration is under way, so only new apps and the order of the rest can change"]
        return [] if self.result.knows_edits else ["state/ has no record of what `init` wrote, so each value is treated as your edit"]


def _line(change: Mapping[str, str]) -> Line:
    return Line(": ".join(filter(None, (change["place"], change["detail"]))), indent=4, prefix=_MARKS[change["action"]])
