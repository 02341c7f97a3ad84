"""Puts the rows of one list of phases into another, each after the rows that it followed."""

from collections.abc import Collection, Sequence
from dataclasses import replace
from itertools import chain
from typing import NamedTuple

from portkey_migrate.planning.replanning.parts import Part
from portkey_migrate.planning.replanning.phase_texts import PhaseText, by_stem, items_of, subject_of, subjects_of


class _Place(NamedTuple):
    phase: int
    row: int


def woven(phases: Sequence[PhaseText], others: Sequence[PhaseText], subjects: Collection[str]) -> list[PhaseText]:
    """`phases` with the rows that these subjects have in `others`. A phase without a counterpart comes along if one of its rows needs it."""
    result = list(phases)
    previous = -1  # the last phase of the result with a row of the other phase before
    for identity, other in by_stem(others).items():
        counterpart = by_stem(phases).get(identity)
        own = _index(result, counterpart) if counterpart is not None else None
        for number, row in enumerate(other.rows):
            wanted = replace(other, rows=[row]).only(subjects.__contains__).rows
            if not wanted:
                continue
            place = _place(result, other.rows[:number], other.rows[number + 1 :], own, subjects)
            if place is None:
                own = previous + 1
                result.insert(own, replace(other, rows=[]))
                place = _Place(own, 0)
            rows = result[place.phase].rows
            result[place.phase] = replace(result[place.phase], rows=[*rows[: place.row], *wanted, *rows[place.row :]])
        of_apps = (row for row in other.rows if not subjects_of(row)[0].startswith("node/"))
        previous = max(previous, -1 if own is None else own, *(place.phase for place in _places(result, [*of_apps])))
    return result


def _index(phases: Sequence[PhaseText], phase: PhaseText) -> int:
    return next(number for number, other in enumerate(phases) if other.file is phase.file)


def _place(phases: Sequence[PhaseText], before: Sequence[Part], after: Sequence[Part], own: int | None, added: Collection[str]) -> _Place | None:
    """A row before an app stays before it. A machine that has gone to another phase takes no row along."""
    earlier = [place for place in _places(phases, before) if place.phase == own or not _is_machine(phases, place)]
    places = [_Place(place.phase, place.row + 1) for place in earlier] or ([] if own is None else [_Place(own, 0)])
    following = next((row for row in after if not {*subjects_of(row)} <= {*added}), None)
    limits = _places(phases, [following]) if following and subjects_of(following)[0].startswith("app/") else []
    if limits and not earlier:
        return min(limits)
    return min([max(places), *limits]) if places else None


def _is_machine(phases: Sequence[PhaseText], place: _Place) -> bool:
    return subjects_of(phases[place.phase].rows[place.row])[0].startswith("node/")


def _places(phases: Sequence[PhaseText], rows: Sequence[Part]) -> list[_Place]:
    """Where the items of these rows are."""
    wanted = {*chain.from_iterable(map(_goals, rows))}
    places = []
    for number, phase in enumerate(phases):
        places += [_Place(number, position) for position, row in enumerate(phase.rows) if wanted.intersection(_goals(row))]
    return places


def _goals(row: Part) -> list[tuple[str, str]]:
    return [(subject_of(item), str(item.get("to", ""))) for item in items_of(row) if isinstance(item, dict)]
