"""What differs between two versions of a plan, one line for each value, phase or file."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Literal, TypedDict

from portkey_migrate.core.text import listed
from portkey_migrate.core.yaml_writer import value as written
from portkey_migrate.planning.replanning.parts import is_question
from portkey_migrate.planning.replanning.phase_texts import PhaseText, tasks_in
from portkey_migrate.planning.replanning.versions import Version

_SHOWN = 12  # subjects of a phase
_LONGEST = 150  # characters of two values. Longer ones, such as commands, are easier to compare in the files


class Difference(TypedDict):
    action: Literal["add", "change", "remove"]
    place: str
    detail: str


def differences(old: Version, new: Version, phases: Sequence[PhaseText]) -> list[Difference]:
    """`phases`: those of `new`, with the names that they had in `old`."""
    found: list[Difference] = []
    for path, part in new.shared.items():
        found += _of_values("", old.shared[path].value, part.value)
    found += _of_phases(old.phases, new.phases, [phase.name for phase in phases])
    old_tasks, new_tasks = (tasks_in(version.phases) for version in (old, new))
    for subject in (subject for subject in new_tasks if subject in old_tasks):
        found += _of_values(subject, old_tasks[subject].value, new_tasks[subject].value)
    for path in sorted(path for path in {*old.texts, *new.texts} if not path.startswith("phases/") and old.texts.get(path) != new.texts.get(path)):
        found.append(Difference(action="add" if path not in old.texts else "change" if path in new.texts else "remove", place=path, detail=""))
    return found


def _of_values(place: str, old: Any, new: Any) -> Iterator[Difference]:
    if old == new:
        return
    if _is_mapping(old) and _is_mapping(new):
        for key in {**old, **new}:
            yield from _of_entry(f"{place}.{key}".removeprefix("."), key, old, new)
    elif place == "doubts":
        yield from (Difference(action="remove", place=place, detail=doubt) for doubt in old if doubt not in new)
        yield from (Difference(action="add", place=place, detail=doubt) for doubt in new if doubt not in old)
    else:
        detail = f"{written(new)}, was {written(old)}"
        yield Difference(action="change", place=place, detail=detail if len(detail) <= _LONGEST else "")


def _of_entry(place: str, key: str, old: Mapping[str, Any], new: Mapping[str, Any]) -> Iterator[Difference]:
    if (key in old and key in new) or place == "doubts":
        yield from _of_values(place, old.get(key, []), new.get(key, []))
    elif key in new:
        yield Difference(action="add", place=place, detail="" if _is_mapping(new[key]) else written(new[key]))
    else:
        yield Difference(action="remove", place=place, detail="")


def _is_mapping(value: Any) -> bool:
    return isinstance(value, dict) and not is_question(value)


def _of_phases(old: Sequence[PhaseText], new: Sequence[PhaseText], old_names: Sequence[str]) -> Iterator[Difference]:
    by_name = {phase.name: phase for phase in old}
    for phase in (phase for phase in old if phase.name not in old_names):
        keys = sorted(key for key in phase.file.value if key not in ("goal", "needs", "do"))
        yield Difference(action="remove", place=f"phase/{phase.name}", detail=f"with its {listed(keys)}" if keys else "")
    for phase, old_name in zip(new, old_names, strict=True):
        if not old_name:
            yield Difference(action="add", place=f"phase/{phase.name}", detail=listed(phase.subjects, _SHOWN))
        elif detail := "; ".join(_of_phase(by_name[old_name], phase)):
            yield Difference(action="change", place=f"phase/{phase.name}", detail=detail)


def _of_phase(old: PhaseText, new: PhaseText) -> Iterator[str]:
    if old.name != new.name:
        yield f"was {old.name}"
    if added := [subject for subject in new.subjects if subject not in old.subjects]:
        yield f"gets {listed(added, _SHOWN)}"
    if removed := [subject for subject in old.subjects if subject not in new.subjects]:
        yield f"loses {listed(removed, _SHOWN)}"
    staying = [subject for subject in new.subjects if subject in old.subjects]
    if staying != [subject for subject in old.subjects if subject in staying]:
        yield f"has the order {listed(staying, _SHOWN)}"
