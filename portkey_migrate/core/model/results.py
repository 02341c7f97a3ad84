"""The result of one run of a check, or of the verification of a step."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import MISSING, asdict, dataclass, field, fields, replace
from itertools import chain
from typing import Any, Literal, Self, TypedDict, Unpack

from portkey_migrate.core.groups import grouped
from portkey_migrate.core.hints import Fix, Fixes, HowToAccept
from portkey_migrate.core.model import Ref
from portkey_migrate.core.text import listed, visible
lazy from portkey_migrate.core.model.stored_values import decode

#: What can turn a refusal into a pass before the turn of its subject: an earlier "app", "node" or "drain" (a node that leaves K3s), a "commit" in
#: Git, or "time", if the refusal ends by itself or by what the plan does meanwhile.
Settler = Literal["commit", "app", "node", "drain", "time"]
Verdict = Literal["ok", "warn", "block", "skip", "unknown", "not-yet"]


class Marks(TypedDict, total=False):
    """What any result can say beside its message, as keyword arguments. `CheckResult` has an attribute for each that the code reads."""

    details: Details | None
    value: object  # what was measured; never a secret
    threshold: object  # and what it was compared with
    cluster: str
    reason: str
    for_the_question: str
    for_the_evening: bool
    about_the_drain: bool
    on_machine: str
    loss: str
    open_routes: Sequence[str]
    accepted: Mapping[str, str]
    owner_can_mend: bool
    needs_action: str
    taken_back: str
    leftover: str
    leftover_text: str
    send_again: bool
    can_resume: bool
    retry_after: float
    progress: float | None
    has_advanced: bool
    end_is_known: bool
    is_unread: bool
    normal_seconds: float


#: The marks and details that the journal and JSON have under another name.
_KEYS = frozendict(
    retry_after="look-again",
    leftover="kept",
    leftover_text="kept_text",
    is_unread="unread",
    normal_seconds="normal_for",
    needed_by="needed-by",
    source_version="source-version",
    target_version="target-version",
)


def _key(name: str) -> str:
    return _KEYS.get(name, name)


class _Mark[Value]:
    """Reads one of the `Marks` of a result. `absent`: what a result without it says. That value is never stored."""

    def __init__(self, absent: Value) -> None:
        self.absent = absent

    def __set_name__(self, _owner: type, name: str) -> None:
        self._key = _key(name)

    def __get__(self, result: CheckResult, _owner: type) -> Value:
        value: Value = result.values.get(self._key, self.absent)
        return value


@dataclass(frozen=True)
class Details:
    """Base of what one check or step tells its readers: `ok(why, details=Counts(...))` writes it, and `Counts.of(result)` reads it.

    The journal stores each field under its name, so a field is never renamed, and a new one needs a default. One whose default is None
    is left out while it is None. A field holds only what JSON can: texts, numbers, sequences and mappings.
    """

    @classmethod
    def of(cls, result: CheckResult | None) -> Self | None:
        """None if there is no result, or if it lacks a field that has no default."""
        if result is None:
            return None
        needed = (one.name for one in fields(cls) if one.default is MISSING and one.default_factory is MISSING)
        return cls.required(result) if all(_key(name) in result.values for name in needed) else None

    @classmethod
    def required(cls, result: CheckResult) -> Self:
        """As `of`, for a result that must have them."""
        return cls(**cls._stored(result))

    @classmethod
    def _stored(cls, result: CheckResult) -> dict[str, Any]:
        return {one.name: result.values[_key(one.name)] for one in fields(cls) if _key(one.name) in result.values}


@dataclass(frozen=True)
class NestedDetails(Details):
    """Details that contain dataclasses. Reading them loads pydantic, which `migrate status` does without."""

    @classmethod
    def required(cls, result: CheckResult) -> Self:
        return decode(cls, cls._stored(result))


@dataclass(frozen=True)
class CheckResult:
    verdict: Verdict
    values: Mapping[str, Any] = field(default_factory=dict)  # its `Marks` and `Details`, as the journal and JSON have them
    message: str = ""  # one sentence for the operator: what was observed
    fixes: tuple[Fix, ...] = ()  # lines to commit or commands to run
    watch: Ref | None = None  # objects whose change can change the result; None: the engine polls
    waits_for: str = ""  # for `not-yet`: the missing condition, as listed in the `waits` of a rehearsal
    #: The journal stores none of these.
    settled_by: Settler | None = field(default=None, compare=False)  # for a refusal that need not last, although others of its check do
    causes: frozenset[str] = field(default=frozenset(), compare=False)  # ids of what was found, beside those of its check
    parts: tuple[CheckResult, ...] = field(default=(), compare=False, repr=False)  # the results that `worst_of` has joined to this one

    reason = _Mark("")  # of a failure, as a word that other code can tell apart
    for_the_question = _Mark("")  # a sentence that `migrate` repeats when it asks the operator to confirm the move
    for_the_evening = _Mark(absent=False)  # that sentence also holds if everything moves at once, where one task asks for all apps
    about_the_drain = _Mark(absent=False)  # it is left out of the question about the disk, which comes after the machine has left K3s
    on_machine = _Mark("")  # if the message does not name it. `worst_of` names all machines with the same message at once
    loss = _Mark("")  # the known loss that it names (`core/findings.py`), which also a check that otherwise only warns can refuse
    accepted = _Mark[Mapping[str, str]]({})  # the line of each finding that the plan accepts → what was found
    open_routes = _Mark[Sequence[str]]([])  # on Talos, as `Kind/namespace/name`: a client gets in through them that K3s keeps out
    owner_can_mend = _Mark(absent=False)  # the owner of a machine can remove the cause, so no automatic rollback follows
    needs_action = _Mark("")  # what the operator has to do, although the rollback has ended
    taken_back = _Mark("")  # the state of the app, after the rows of a commit have taken back all their changes
    leftover = _Mark("")  # what stays after a rollback, and the operator has to know of
    leftover_text = _Mark("")  # the sentence about that, if it is not the message
    send_again = _Mark(absent=False)  # the work of a step was lost, for example with a Pod, and the engine may send its change again
    can_resume = _Mark(absent=False)  # if the step fails, the next command can go on with its work. An automatic rollback would delete that
    #: Of a `not-yet`:
    retry_after = _Mark[float | None](None)  # it is repeated after this many seconds, even if the watched objects do not change
    progress = _Mark[float | None](None)  # the share of the work that is done, from 0 to 1, for a progress bar
    has_advanced = _Mark(absent=False)  # the work has advanced since the last look, so the time-out begins again
    end_is_known = _Mark(absent=False)  # what it waits for has a deadline that lies ahead, so its own time-out has not begun
    is_unread = _Mark(absent=False)  # a system did not answer
    normal_seconds = _Mark(0.0)  # for which the error that its message quotes is a normal part of the wait

    @property
    def passes(self) -> bool:
        return self.verdict in ("ok", "warn", "skip")

    @property
    def value(self) -> object:
        """What was measured."""
        return self.values.get("value")

    @property
    def fix(self) -> str:
        """The fixes as one text, for JSON and the journal."""
        return "\n".join(map(str, self.fixes))

    @property
    def remedies(self) -> tuple[Fix, ...]:
        """The fixes that remove the cause."""
        return tuple(line for line in self.fixes if not isinstance(line, HowToAccept))

    def normal_for(self, seconds: float) -> CheckResult:
        """A copy of a `not-yet` for which screens show `waits_for`, and the message only when the wait takes longer."""
        return self.having(normal_seconds=seconds)

    def having(self, **marks: Unpack[Marks]) -> CheckResult:
        """A copy with these marks beside those that it has."""
        values = dict(self.values)
        if (details := marks.pop("details", None)) is not None:
            optional = {one.name for one in fields(details) if one.default is None}
            values |= {_key(name): value for name, value in asdict(details).items() if value is not None or name not in optional}
        for name, value in marks.items():
            values[_key(name)] = value
            if isinstance(mark := vars(CheckResult).get(name), _Mark) and value == mark.absent:
                del values[_key(name)]
        return self.changed(values=values)

    def changed(self, fix: Fixes | None = None, **values: Any) -> CheckResult:
        """A copy with other values in some fields."""
        return replace(self, fixes=self.fixes if fix is None else _lines(fix), **{"parts": (), **values})

    def until(self, settler: Settler) -> CheckResult:
        return self.changed(settled_by=settler)

    def caused_by(self, *causes: str) -> CheckResult:
        return self.changed(causes=self.causes.union(causes))


def ok(why: str = "", **marks: Unpack[Marks]) -> CheckResult:
    return CheckResult("ok", message=why).having(**marks)


def skip(why: str, **marks: Unpack[Marks]) -> CheckResult:
    """There is nothing to check."""
    return CheckResult("skip", message=why).having(**marks)


def warn(why: str, fix: Fixes = "", **marks: Unpack[Marks]) -> CheckResult:
    return CheckResult("warn", message=why, fixes=_lines(fix)).having(**marks)


def block(why: str, fix: Fixes = "", **marks: Unpack[Marks]) -> CheckResult:
    return CheckResult("block", message=why, fixes=_lines(fix)).having(**marks)


def unknown(why: str, fix: Fixes = "", **marks: Unpack[Marks]) -> CheckResult:
    return CheckResult("unknown", message=why, fixes=_lines(fix)).having(**marks)


def not_yet(why: str, watch: Ref | None = None, waits_for: str = "", **marks: Unpack[Marks]) -> CheckResult:
    return CheckResult("not-yet", message=why, watch=watch, waits_for=waits_for).having(**marks)


def first_problem(results: Iterable[CheckResult], none: CheckResult) -> CheckResult:
    """The first result that does not pass, else the last warning, else the last one. `none`: if there are none. Later ones are not computed."""
    result, warning = none, None
    for result in results:
        if not result.passes:
            return result
        warning = result if result.verdict == "warn" else warning
    return warning or result


def worst_of(results: Iterable[CheckResult], none: CheckResult) -> CheckResult:
    """The most severe result, with the messages and the fixes of all that are as severe, and with what any has for the question.

    `none`: if there are no results. The first result that is not final yet stands for all.
    """
    ranked = sorted(results, key=lambda result: ("not-yet", "block", "unknown", "warn", "ok", "skip").index(result.verdict)) or [none]
    if ranked[0].verdict == "not-yet":
        return ranked[0]
    worst = [result for result in ranked if result.verdict == ranked[0].verdict]
    machines = grouped((result.message, result.on_machine) for result in worst)
    messages = (f"{listed(names, len(names))}: {message}" if all(names) else message for message, names in machines.items())
    loss = next((result.loss for result in worst if result.loss), "")
    statements = dict.fromkeys(result.for_the_question for result in ranked if result.for_the_question)
    joined = worst[0].having(on_machine="", loss=loss, for_the_question=" ".join(statements), accepted={**result.accepted for result in ranked})
    causes = frozenset[str]().union(*(result.causes for result in worst))
    settler = joined.settled_by if all(result.settled_by or result.passes for result in ranked) else None
    return joined.changed(message="; ".join(messages), fix=joined_fixes(worst), causes=causes, settled_by=settler, parts=tuple(ranked))


def merged(results: Iterable[CheckResult], none: CheckResult) -> CheckResult:
    """As `worst_of`, for the results of one check on several nodes. What they have in common is said once."""
    return worst_of(chain.from_iterable(result.parts or (result,) for result in results), none)


def joined_fixes(results: Sequence[CheckResult]) -> list[Fix]:
    """Each remedy once, and then all lines for `accept-losses` below one sentence."""
    remedies = chain.from_iterable(dict.fromkeys(result.remedies for result in results))
    accepting = [line for line in chain.from_iterable(result.fixes for result in results) if isinstance(line, HowToAccept)]
    return [*remedies, *accepting[:1], *dict.fromkeys(line for line in accepting if line.to_copy)]


def _lines(fix: Fixes) -> tuple[Fix, ...]:
    """Escapes line breaks inside each line: one in an object's name could otherwise add a command for the operator to run."""
    lines = (Fix(line) if isinstance(line, str) else line for line in ([fix] if isinstance(fix, (str, Fix)) else fix))
    return tuple(replace(line, text=visible(line.text), to_copy=visible(line.to_copy)) for line in lines if line)
