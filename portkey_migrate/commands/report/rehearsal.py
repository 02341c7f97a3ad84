"""The screens of the lab. That of `migrate rehearse` shows the verdict first, then what users saw."""

from collections.abc import Mapping
from typing import Any, NamedTuple

from portkey_migrate.commands.report.drawing.pages import Block, Column, Command, Line, Lines, Table
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.hints import arguments
from portkey_migrate.core.text import count, duration, listed, shell_word

SKIPPED = "skipped"  # the verdict if the lab can simulate no app of a home
_EXITS = {"clean": 0, SKIPPED: 0, "blocked": 3}
_NOT_CLEAN = 11
_CRASHES = {"recovered": "recovered", "parked": "stopped for the operator", "double_effects": "double effects", "by_sigkill": "by SIGKILL"}
_SYMBOLS = {"clean": "✔", "blocked": "✖", "not-clean": "✖"}


class Rehearsal(NamedTuple):
    """One rehearsal's document."""

    result: Mapping[str, Any]

    @property
    def exit(self) -> int:
        return _EXITS.get(str(self.result.get("verdict")), _NOT_CLEAN)

    def _again(self) -> str:
        """The command that repeats this run."""
        options = [f"--{name.replace('_', '-').rstrip('-')} {value}" for name, value in (self.result.get("request") or {}).items() if value]
        subject = arguments(str(self.result.get("subject") or ""))
        world = f"--world {self.result.get('world')}" if self.result.get("world") not in (None, "portkey") else ""
        return " ".join(part for part in ("migrate rehearse", subject, f"--seed {self.result.get('seed')}", world, *options, "-o json") if part)

    def names(self) -> list[str]:
        return [str(self.result.get("verdict", ""))]

    def document(self) -> dict[str, Any]:
        return dict(self.result)

    def blocks(self, *, wide: bool) -> list[Block]:
        result = self.result
        verdict = str(result.get("verdict"))
        if verdict == SKIPPED:
            headline = Line("Nothing was rehearsed, because the lab can simulate none of your apps. That does not prevent a move.", prefix="· ")
            return [headline, *self._left_out(), *(self._comparison() or [Command("migrate preflight", "runs the checks on your cluster")])]
        place = "a simulation of your cluster" if "simplified" in result else result.get("world")
        out: list[Block] = [
            Line(self._first_line()),
            Line(
                f"{verdict}: {result.get('subject') or 'all moves so far'} in {place}, seed {result.get('seed')}",
                strong=True,
                prefix=f"{_SYMBOLS.get(verdict, '·')} ",
            ),
        ]
        out += [Line(str(reason), prefix="  ") for reason in result.get("reasons") or []]
        if result.get("blocked_by"):
            out.append(Line(f"blocked by {', '.join(result['blocked_by'])}: {result['refusal']}", prefix="  "))
        apps = result.get("apps") or []
        if apps:
            columns = tuple(Column(title) for title in ("APP", "STATE", "SERVED BY", "WRITES", "LOST", "TWO WRITERS", "TOTAL DOWNTIME"))
            out += [Line(), Table(columns, tuple(_app(app) for app in apps))]
            out += [Line(f"{app.get('name')} waited {text}") for app in apps if (text := _waits(app))]
        crashes = result.get("crashes") or {}
        if crashes.get("points"):
            text = ", ".join(f"{crashes.get(key, 0)} {word}" for key, word in _CRASHES.items())
            out += [
                Line(),
                Line(f"Crash points: {crashes['points']}; {text}"),
                *(Line(str(one), prefix="  failed: ") for one in crashes.get("failed") or []),
            ]
        out += [Line(f"Fault: {_fault(fault)}") for fault in result.get("faults") or []]
        left = [one for one in result.get("differences") or [] if wide or not one.get("allowed_by")]
        out += [Line(f"Difference: {_plain(one)}") for one in left]
        lab_time, real_time = (duration(float(result.get(key) or 0)) for key in ("virtual_seconds", "wall_seconds"))
        if "simplified" in result:
            out += [
                Line(),
                Line("The simulation shows your cluster as `migrate init` saw it, with these simplifications:"),
                *(Line(one, prefix="  ") for one in result["simplified"]),
            ]
        out += self._left_out()
        took = f"{lab_time} of lab time in {real_time}, {result.get('api_calls', 0)} API calls"
        out += [Line(), Line(took)]
        if result.get("subject"):  # moves by hand cannot be repeated with one command
            out.append(Command(self._again(), "repeats this run", "Again:"))
        return [*out, *self._comparison()]

    def _first_line(self) -> str:
        """A verdict is about the simulated apps only."""
        simulated = len(self.result.get("apps") or ())
        left_out = sum(subject.startswith("app/") for subject in self.result.get("not_simulated") or ())
        is_whole_plan = self.result.get("subject") == "all"
        apps = f"{simulated} of {simulated + left_out} apps" if is_whole_plan and left_out else count(simulated, "app")
        return f"The lab has simulated {apps}. No real cluster was used."

    def _left_out(self) -> list[Block]:
        reasons = grouped((why, arguments(name)) for name, why in (self.result.get("not_simulated") or {}).items())
        return [Line(f"Not simulated: {', '.join(names)} ({why})", indent=2) for why, names in reasons.items()]

    def _comparison(self) -> list[Block]:
        """A refusal in the copy of a real home can come from what that copy lacks, or from its age."""
        result = self.result
        has_problem = result.get("refused") or result.get("verdict") in ("blocked", "not-clean")
        if "simplified" not in result or not has_problem or {"scenario", "fault"} & {*result["request"]}:
            return []
        return [
            Line(),
            Line("The lab's copy of your cluster is simplified and may be outdated, so your real cluster may not have the problem found here."),
            Command("migrate preflight", "runs the checks on your cluster"),
            Command("migrate init", "refreshes the copy; keeps your plan", "  or:"),
        ]


def _app(app: Mapping[str, Any]) -> tuple[str, ...]:
    writes = app.get("acknowledged") or {}
    serves = {"source": "K3s", "target": "Talos", "none": "none"}.get(str(app.get("serves")), "unknown")
    seconds, budget = (float(app.get(key) or 0) for key in ("outage_seconds", "outage_budget_seconds"))
    down = f"{duration(seconds)} (limit {duration(budget)} each time)" if budget else duration(seconds)
    return (
        str(app.get("name")),
        str(app.get("state")),
        serves,
        f"{writes.get('source', 0)} K3s, {writes.get('target', 0)} Talos",
        str(app.get("lost_writes", "unknown")),
        duration(float(app.get("double_writer_seconds") or 0)),
        down,
    )


def _waits(app: Mapping[str, Any]) -> str:
    """What the move waited for, the longest first."""
    waits = grouped((wait["what"], wait["seconds"]) for wait in app.get("waits") or [])
    longest = sorted(((what, sum(seconds)) for what, seconds in waits.items()), key=lambda total: -total[1])
    return listed([f"{duration(seconds)} for {what}" for what, seconds in longest], 6)


def _fault(fault: Mapping[str, Any]) -> str:
    """The fault, and the calls that it affected."""
    places = [hit["at"] for hit in fault["hit"]]
    hit = listed(places) if places else "no call was affected"
    return f"{fault['kind']} at {fault.get('counts', '')} call {fault.get('nth', '')}: {hit}".replace("  ", " ")


def _plain(value: Mapping[str, Any]) -> str:
    return ", ".join(f"{key} {inner}" for key, inner in value.items() if inner not in (None, ""))


#: The world in which the plan of `migrate init --example` runs from its first phase to its last.
WHOLE_EXAMPLE = "portkey-start-apps"


def lab_start(world: str, seed: int, kubeconfig: str, first_command: str, *, is_for_single_apps: bool, shows_exports: bool) -> Lines:
    """`migrate lab up`: what to do with the lab that has started. `shows_exports`: the export lines are on the screen, not read by `eval`."""
    lines = [f"The lab is running (world {world}, seed {seed})."]
    if is_for_single_apps:
        lines.append(f"It has Talos already, so move single apps. For all phases of the plan, use --world {WHOLE_EXAMPLE}.")
    kubectl = Command(f"kubectl --kubeconfig {shell_word(kubeconfig)} --context source get ns", label=" ")
    label = "Run the two export lines, then:" if shows_exports else "Next:"
    return Lines([*lines, "To use kubectl:", kubectl, Command(first_command, label=label)])
