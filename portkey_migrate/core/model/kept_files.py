"""What the results of copies say about kept files that lie in the volumes of apps. It must be fast to import, because `migrate status` uses it."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from portkey_migrate.core.model import CLUSTERS
from portkey_migrate.core.model.results import CheckResult, Details


@dataclass(frozen=True)
class FinishedPass(Details):
    """What one pass of a copy has found."""

    sha256: str | None = None
    seconds: float | None = None
    witnesses: Any = None  # the program that copies reads them in a copy back
    store_size: int | None = None  # the bytes of a store for the files that it has seen
    no_return: str | None = None  # of the pass `again`: why its receiver does not reach its sender, or ""
    exposed: Mapping[str, Sequence[str]] | None = None  # by side, the archives and folders of kept files that it has seen in the volume
    store: str | None = None  # the name of the claim that has only kept files


def finished_pass(result: CheckResult | None) -> FinishedPass:
    """All fields are None if there is no result."""
    return FinishedPass.of(result) or FinishedPass()


class Exposed(NamedTuple):
    """An archive or a folder that an app can read."""

    side: str
    claim: str  # NAMESPACE/NAME
    name: str

    def __str__(self) -> str:
        return f"{with_large_files(self.name)} in PVC {self.claim} on {CLUSTERS[self.side]}"


def with_large_files(name: str) -> str:
    """A pattern for an archive and the files beside it, which belong to it."""
    return f"{name.removesuffix('tar')}*" if name.endswith(".tar") else name


def exposed(rows: Iterable[Any]) -> list[Exposed]:
    """What the latest copy of each volume has seen. A copy of an earlier release has recorded only what it kept itself."""
    names: dict[tuple[str, str], list[str]] = {}
    for row in rows:
        step = row.item["step"] if row.item["do"] == "step" else {}
        if step.get("kind") != "copy" or row.result is None:
            continue
        arguments = step["args"]
        claim = f"{arguments['namespace']}/{arguments['claim']}"
        if (by_side := finished_pass(row.result).exposed) is not None:
            names |= {(side, claim): [*seen] for side, seen in by_side.items()}
        elif row.result.leftover and not row.result.leftover.startswith("/"):  # otherwise it is in another claim
            names.setdefault((_written_side(arguments), claim), []).append(row.result.leftover)
    found = []
    for (side, claim), of_volume in names.items():
        found += [Exposed(side, claim, name) for name in dict.fromkeys(of_volume)]
    return found


def kept_on_k3s(rows: Sequence[Any]) -> set[str]:
    """The claims of K3s, each as NAMESPACE/NAME, in which copies have kept files."""
    claims = {found.claim for found in exposed(rows) if found.side == "source"}
    for row in rows:
        step = row.item["step"] if row.item["do"] == "step" else {}
        if step.get("kind") == "copy" and (store := finished_pass(row.result).store) and _written_side(step["args"]) == "source":
            claims.add(f"{step['args']['namespace']}/{store}")
    return claims


def _written_side(arguments: Mapping[str, Any]) -> str:
    return "source" if arguments["sender"] == "target" or arguments["copy"] == "restore" else "target"


def warning(found: Iterable[Exposed]) -> str:
    """A sentence without its period; "" if nothing was found."""
    named = ", ".join(map(str, found))
    return named and f"The app can read, serve or sync the old files in {named}, so move them away or delete them"
