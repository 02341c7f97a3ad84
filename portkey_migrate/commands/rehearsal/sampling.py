"""`SAMPLE=TEXT make test-lab SUITE=crash` runs a part of a long suite. The text is the seed of the choice; without it the whole suite runs."""

import random
from collections.abc import Callable, Hashable, Sequence
from dataclasses import dataclass


@dataclass(frozen=True)
class Sample:
    """Chooses a part of each list of a suite. `seed`: "" keeps the whole list."""

    seed: str = ""
    most: int | None = None  # items of any list

    @property
    def is_complete(self) -> bool:
        return not self.seed

    def choose[T](self, items: Sequence[T], count: int, name: str, *, kind: Callable[[T], Hashable] = lambda _: None) -> list[T]:
        """`count` items in their order, spread evenly over their kinds. `name` makes the choices for several lists independent."""
        if self.is_complete:
            return list(items)
        order = list(range(len(items)))
        random.Random(f"{self.seed}:{name}").shuffle(order)  # noqa: S311 (repeatable by its seed)
        rounds_of_kind: dict[Hashable, int] = {}
        rounds = []
        for index in order:
            round_number = rounds_of_kind.get(kind(items[index]), 0)
            rounds_of_kind[kind(items[index])] = round_number + 1
            rounds.append((round_number, index))
        chosen = sorted(rounds, key=lambda entry: entry[0])[:count][: self.most]
        return [items[index] for index in sorted(index for _, index in chosen)]


EVERYTHING = Sample()
