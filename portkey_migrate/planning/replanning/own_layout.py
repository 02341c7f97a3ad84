"""What an owner has made of the phases that `migrate init` wrote: other names, moved tasks, and comments at apps and nodes."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from difflib import SequenceMatcher
from functools import cached_property
from itertools import chain, product

from portkey_migrate.planning.replanning.parts import Part
from portkey_migrate.planning.replanning.phase_texts import PhaseText, rows_in, subjects_in, subjects_of


@dataclass(frozen=True)
class OwnLayout:
    wrote: Sequence[PhaseText]
    owners: Sequence[PhaseText]

    @cached_property
    def _origins(self) -> dict[str, PhaseText]:
        """The phase of `init` from which each of the owner's comes: that of its stem, or else that with most of its subjects."""
        origins: dict[str, PhaseText] = {}
        for own, written in sorted(product(self.owners, self.wrote), key=lambda pair: _likeness(*pair), reverse=True):
            if any(_likeness(own, written)) and own.name not in origins and all(written is not taken for taken in origins.values()):
                origins[own.name] = written
        return origins

    @property
    def phases(self) -> list[PhaseText]:
        """The owner's phases, each with the stem under which `init` proposes it."""
        return [replace(phase, proposed_stem=self._origins.get(phase.name, phase).stem) for phase in self.owners]

    @cached_property
    def moved_tasks(self) -> set[str]:
        """The tasks of `init` that the owner has put into another phase, or at another place of their phase."""
        unmoved = set()
        for phase in self.owners:
            written = self._origins[phase.name].subjects if phase.name in self._origins else []
            for block in SequenceMatcher(None, written, phase.subjects, autojunk=False).get_matching_blocks():
                unmoved.update(written[block.a : block.a + block.size])
        in_both = subjects_in(self.wrote) & subjects_in(self.owners)
        return {subject for subject in in_both - unmoved if subject.startswith("task/")}

    def with_comments(self, phases: Sequence[PhaseText]) -> list[PhaseText]:
        """Proposed phases with the owner's comments at their apps and nodes."""
        waiting = [*self._commented_rows()]
        values = [row.value for row in rows_in(phases)]
        result = []
        for phase in phases:
            rows = []
            for row in phase.rows:
                own = [candidate for candidate in waiting if _belongs_to(candidate, row, values)]
                waiting = [candidate for candidate in waiting if candidate not in own]
                rows.append(_with_comments_of(row, own))
            result.append(replace(phase, rows=rows))
        return result

    def _commented_rows(self) -> Iterator[Part]:
        """A comment of `init` is none of the owner's."""
        written = {comment for row in rows_in(self.wrote) for comment in _comments(row)}
        for row in rows_in(self.owners):
            if not subjects_of(row)[0].startswith("task/") and {*_comments(row)} - written:
                yield row


def _likeness(own: PhaseText, written: PhaseText) -> tuple[bool, int]:
    return own.stem == written.stem, len({*own.subjects} & {*written.subjects})


def _comments(row: Part) -> list[str]:
    """Those above the row and in its lines, each as a line of its own."""
    return [f"#{line.partition('#')[2]}" for line in (*row.above, *row.lines) if "#" in line]


def _belongs_to(own: Part, row: Part, proposed_values: Sequence[object]) -> bool:
    """A row that is proposed in another form leaves its comments at the first row with one of its subjects."""
    return own.value == row.value or (own.value not in proposed_values and not {*subjects_of(own)}.isdisjoint(subjects_of(row)))


def _with_comments_of(row: Part, own: Sequence[Part]) -> Part:
    base = next((candidate for candidate in own if candidate.value == row.value), row)
    comments = chain.from_iterable(_comments(other) for other in own if other is not base)
    return replace(base, above=[*base.above, *(comment for comment in comments if comment not in _comments(base))]) if own else row
