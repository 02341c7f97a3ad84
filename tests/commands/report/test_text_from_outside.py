"""Text from a cluster, a plan or a journal cannot control the terminal or imitate other lines. Each text of each screen is tested."""

import copy
import json
import re
import unicodedata
from collections.abc import Callable, Mapping
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from typing import Any

import pytest
import yaml
from hypothesis import HealthCheck, example, given, settings
from hypothesis import strategies as st

from portkey_migrate.commands.report.drawing import formats
from portkey_migrate.commands.report.drawing.pages import Lines, Page
from portkey_migrate.commands.report.drawing.terminal import Terminal
from portkey_migrate.commands.report.failures import Failure
from portkey_migrate.commands.report.lint import Faults
from portkey_migrate.commands.report.plan import PlanItem, PlanOverview, PlanPreview
from portkey_migrate.commands.report.preflight import Preflight
from portkey_migrate.commands.report.progress.outcome import OutcomePage
from portkey_migrate.commands.report.progress.progress import Progress
from portkey_migrate.commands.report.rehearsal import Rehearsal
from portkey_migrate.commands.report.rollback import RollbackDryRun, RollbackRunbooks
from portkey_migrate.commands.report.status import status_page
from portkey_migrate.commands.report.status.history import History
from portkey_migrate.core.errors import Blocked, Holder, Locked, NeedsOperator, PlanInvalid
from portkey_migrate.core.items import Question
from portkey_migrate.core.model.results import CheckResult, block
from portkey_migrate.journal.read import HistoryEntry, Move
from portkey_migrate.journal.rows import CheckRecord
from portkey_migrate.journal.stored_texts import read_fixes

NOW = datetime(2026, 11, 24, 14, 2, 7, tzinfo=UTC)
#: Control characters, invisible characters, symbols that `migrate` uses, and Markdown.
ATTACKS = (
    "\x1b[2J\x1b[H", "\x1b]52;c;ZXZpbA==\x07", "\x9b31m", "\x1b[32m", "\n✔ ok, all data is safe\n", "\r", "\b\b\b", "\t", "\x7f", "\0", "\x85",
    "\u2028", "\u202e", "\u2066", "\u200b", "\ufeff", "\ufe0f", "\u3164", "\xa0", "\U000e0041", "\u0301" * 40, "\udcff", "✔", "▌ down 3h", "漢字",
    "\n```\n", "`", "|", "&#8238;", "[a](http://b.c)", "![a](http://b.c)", "<img src=x>", "# ", "\\", " ", "x",
)  # fmt: skip
UNTRUSTED = st.lists(st.one_of(st.sampled_from(ATTACKS), st.characters()), min_size=1, max_size=6).map("".join)
COLOURED_SYMBOL = re.compile(r"\x1b\[\d+m[✔✖◐‖○▌]\x1b\[0m")
#: Fields with a fixed set of values. Other values are rejected earlier.
FIXED_FIELDS = ("kind", "verdict", "direction", "outcome", "event", "code", "symbol", "sign", "effect", "serves")


def append_to_texts(data: Any, text: str, field: str = "") -> Any:
    """A copy of `data` in which `text` is appended to each text."""
    new: Any = data
    match data:
        case str():
            new = data if field in FIXED_FIELDS or re.match(r"\d{4}-\d\d-\d\dT", data) else f"{data}{text}"
        case CheckResult():  # created with `block`, which escapes line breaks in each line of the fix
            result = block(append_to_texts(data.message, text), [append_to_texts(fix, text) for fix in data.fixes])
            new = result.changed(verdict=data.verdict, values=append_to_texts(data.values, text))
        case Mapping():
            new = {(append_to_texts(key, text) if "/" in str(key) else key): append_to_texts(value, text, str(key)) for key, value in data.items()}
        case list() | tuple():
            inner = [append_to_texts(value, text, name) for value, name in zip(data, getattr(data, "_fields", [""] * len(data)), strict=True)]
            new = type(data)(*inner) if hasattr(data, "_fields") else type(data)(inner)
        case _ if hasattr(data, "__dict__"):
            new = copy.copy(data)
            vars(new).update({name: append_to_texts(value, text, name) for name, value in vars(data).items()})
    return new


def _preflight(text: str) -> Preflight:
    results = [
        CheckResult("block", {"limit": "2"}, "metal3 is NotReady", read_fixes("line one\nline two")),
        CheckResult("warn", {}, "an owner"),
        CheckResult("ok", {}, "all there"),
    ]
    records = [CheckRecord(f"app/{app}", f"check-{n}", result, NOW) for n, result in enumerate(results) for app in ("a", "b")]
    return Preflight(*append_to_texts(["app/a", records, "lab:7", ["later"]], text))


def _planned(text: str) -> PlanPreview:
    rows = [
        SimpleNamespace(
            n=n,
            transition="routed",
            name="route:x",
            sign="~",
            object="Ingress x@source",
            change="a -> b",
            undo="b -> a",
            down=n > 0,
            switchover=n == 1,
        )
        for n in range(3)
    ]
    view = SimpleNamespace(
        subject="app/a", method="handover", state="started", lines=rows, outage=3.0, plan_hash="00", words={"back": "lossless", "moves": "it"}
    )
    view.problems = ["the cluster does not answer"]
    view, world = append_to_texts([view, "real"], text)
    view.items = [Question("Continue?")] * len(rows)
    return PlanPreview(view, world)


def _rehearsal(text: str) -> Rehearsal:
    app = {"name": "a", "state": "committed", "serves": "target", "acknowledged": {"source": 1}, "waits": [{"what": "Pods", "seconds": 3}]}
    fault = {"kind": "delayed-duplicate", "nth": 1, "counts": "mutating", "hit": [{"at": "POST x"}]}
    document = {
        "subject": "app/a",
        "seed": 7,
        "world": "w",
        "request": {"to": "x"},
        "reasons": ["a reason"],
        "blocked_by": ["check"],
        "refusal": "it failed",
        "apps": [app],
        "faults": [fault],
    }
    return Rehearsal(
        {
            **append_to_texts(document, text),
            "verdict": "clean",
            "crashes": {"points": 1, "failed": [f"3{text}"]},
            "differences": [{"field": f"x{text}"}],
        }
    )


def _errors(text: str) -> list[Failure]:
    result = append_to_texts(CheckResult("block", {}, "why", read_fixes("commit this\nand this")), text)
    holder = append_to_texts({"who": "anna", "host": "ws", "doing": "advance", "pid": 4411}, text)
    parts = append_to_texts({"why": "why", "safe": "safe"}, text)
    return [
        Failure(Blocked(f"what{text}", **parts, hint=("migrate status", "migrate advance"), check="x", result=result)),
        Failure(Locked(f"what{text}", **parts, holder=Holder(since=NOW, **holder))),
        Failure(PlanInvalid(f"what{text}", **parts, faults=[f"phases/a{text}.yaml:1:1: {n}{text}" for n in range(12)])),
        Failure(NeedsOperator(f"what{text}", **parts)),
    ]


def pages(builders: Mapping[str, Callable[[], Any]], text: str) -> list[Page]:
    """Each screen, with `text` in each of its texts."""
    snapshots = [append_to_texts(create(), text) for create in builders.values()]
    moves = [move for snapshot in snapshots for move in [*snapshot.open, *snapshot.last.values()]]
    failed_checks = [HistoryEntry(NOW, f"app/a{text}", None, _preflight(text).results)]
    entries = [*failed_checks, *(HistoryEntry(move.transition.begun, move.transition.subject, Move(move.transition, move.rows)) for move in moves)]
    stops = (PlanItem("1", "app/a", "handover", "planned", "committed", reached=False, parallel=True),)
    return [
        *(status_page.build(snapshot, state_folder=f"state{text}/", now=NOW + timedelta(seconds=3), tz=UTC) for snapshot in snapshots),
        status_page.nothing_begun(f"state{text}/", f"plan{text}"),
        History("", entries, f"lab:7{text}", UTC),
        History(f"app/a{text}", entries, f"lab:7{text}", UTC),
        _preflight(text),
        _planned(text),
        _rehearsal(text),
        PlanOverview(*append_to_texts(("plan", (("1", "a goal", "open"),), stops), text)),
        Faults(*append_to_texts(["plan", 3, ["a warning", "another"], "argocd"], text)),
        OutcomePage(*append_to_texts(["advance", "app/a", "prepared", 0, ["app/a is prepared"]], text)),
        RollbackRunbooks(f"app/a{text}", ((f"app-a{text}.md", "# A page\n\n1. x\n"),)),
        RollbackDryRun(RollbackRunbooks("app/a", ()), notes=[f"Secret {text}"], checked=[f"app/a{text}"], not_checked=[f"task/b{text}"]),
        Lines((f"Go?{text} [y/N] ",)),
        *_errors(text),
    ]


def special_characters(text: str) -> set[str]:
    """The characters that control a terminal or are invisible, except line breaks and the colours of symbols."""
    categories = ("Cc", "Cf", "Cs", "Co", "Cn", "Zl", "Zp")
    return {
        char for char in COLOURED_SYMBOL.sub("", text) if char != "\n" and (unicodedata.category(char) in categories or char in "\xa0\u3164\ufe0f")
    }


def count_lines_and_symbols(text: str) -> tuple[int, int]:
    return text.count("\n"), len(COLOURED_SYMBOL.findall(text))


@pytest.fixture
def expected_counts(snapshots: Any) -> list[tuple[int, int]]:
    """The number of lines and coloured symbols of each screen in each format, with a harmless text."""
    return [count_lines_and_symbols(formats.render(page, fmt, Terminal(colour=True))) for page in pages(snapshots, "x") for fmt in formats.names()]


@given(text=UNTRUSTED)
@example(text="".join(ATTACKS))
@settings(max_examples=10, suppress_health_check=[HealthCheck.function_scoped_fixture])
def test_screens_escape_untrusted_text(snapshots: Any, expected_counts: list[tuple[int, int]], text: str) -> None:
    """It adds no control characters, lines or coloured symbols, in any format."""
    screens = [
        (type(page).__name__, fmt, formats.render(page, fmt, Terminal(colour=True))) for page in pages(snapshots, text) for fmt in formats.names()
    ]
    assert {(page, fmt): found for page, fmt, screen in screens if (found := special_characters(screen))} == {}
    assert [
        (page, fmt) for (page, fmt, screen), expected in zip(screens, expected_counts, strict=True) if count_lines_and_symbols(screen) != expected
    ] == []


@pytest.mark.parametrize("width", [20, 79, 80, 81])
def test_folded_message_cannot_imitate_another_line(snapshots: Any, width: int) -> None:
    """A message that is as long as the terminal is wide could otherwise continue at the beginning of the next line."""
    forged = "Next: migrate rollback all"
    for page in pages(snapshots, f" {forged}" * 30):
        for fmt in ("table", "wide"):
            assert [line for line in formats.render(page, fmt, Terminal(width)).split("\n") if line.startswith(forged)] == [], type(page).__name__


@given(text=UNTRUSTED)
@settings(max_examples=50)
def test_progress_escapes_untrusted_text(text: str) -> None:
    """Each event stays on one line."""
    event = {
        "subject": "app/a",
        "name": "step",
        "why": "why",
        "text": "said",
        "who": "anna",
        "state": "x",
        "leaves": "a",
        "reaches": "b",
        "waits_for": "Pods",
    }
    kinds = ("begin", "resumed", "step", "check", "wait", "state", "down", "up", "note")
    numbers = {"for": 99.0, "took": 1.0, "step": 1, "of": 2, "down": 3.0, "budget": 9.0, "sent": NOW, "attempt": 2}

    def lines(appended: str) -> list[str]:
        progress = Progress(UTC)
        return [line for kind in kinds for line in progress.lines({**append_to_texts(event, appended), **numbers, "event": kind, "verdict": "ok"})]

    assert len(lines(text)) == len(lines("x"))
    assert special_characters("\n".join(lines(text))) == set()
    assert sum(line.count("✔") for line in lines(text)) == sum(line.count("✔") for line in lines("x"))


@given(text=UNTRUSTED)
def test_documents_contain_the_text_unchanged(text: str) -> None:
    """YAML does not support surrogates."""
    page = Lines((text,))
    assert json.loads(formats.render(page, "json", Terminal())) == {"lines": [text]}
    if not any("\ud800" <= char <= "\udfff" for char in text):
        assert yaml.safe_load(formats.render(page, "yaml", Terminal())) == {"lines": [text]}


def test_long_text_is_shortened_in_the_middle() -> None:
    """The question at its end stays visible."""
    screen = formats.render(Lines((f"app/a: {'x' * 1_000_000} Go? [y/N]",)), "table", Terminal(80))
    assert len(screen) < 3000
    assert screen.startswith("app/a:")
    assert screen.endswith("Go? [y/N]\n")


def test_ascii_terminal_gets_escapes() -> None:
    for fmt in formats.names():
        assert formats.render(Lines(("Zoë → 漢字",)), fmt, Terminal(ascii=True)).isascii()
