"""The plan as a rehearsal of several phases uses it: without the apps that the simulated clusters do not have."""

from __future__ import annotations

import json
import shutil
from collections.abc import Collection, Iterator, Mapping
from pathlib import Path
from typing import Any

from portkey_migrate.core.model.plan import Plan, PlatformNames
from portkey_migrate.core.model.tasks import FREE_K3S_DISKS
from portkey_migrate.core.plan import document

#: Keys of a cluster that do not apply: the lab has Argo CD and ingress-nginx where their charts put them.
_PLACES = ("argocd-namespace", "ingress-service")


def names_other_places(plan: Plan) -> bool:
    """Whether the plan has Argo CD or ingress-nginx in another place than the lab."""
    places = {(names.argocd_namespace, names.ingress_service) for names in (plan.source.names, plan.target.names, PlatformNames())}
    return len(places) > 1


def write(home: Path, into: Path, apps: Collection[str], left_out: Collection[str] = (), *, rolls_back: bool = False) -> Path:
    """Copies the plan to `into` without apps that are not in `apps`.

    `left_out`: other subjects to leave out. `rolls_back`: also without everything from the point of no return.
    """
    shutil.rmtree(into, ignore_errors=True)
    phases = into / "phases"
    phases.mkdir(parents=True)
    for entry in home.iterdir():
        if entry.name not in ("phases", "state"):
            (into / entry.name).symlink_to(entry)
    empty = dict[str, dict[str, str]]()  # phase without items → what it needs, which the next ones need instead
    for file in sorted((home / "phases").glob("[!.]*.y*ml")):
        content = document.read(str(file), file.read_bytes()).value
        if file.stem == "apps":
            content["apps"] = {name: _without_absent_needs(entry, apps) for name, entry in content["apps"].items() if name in apps}
        elif file.stem == "migration":
            for side in ("source", "target"):
                content[side] = {key: value for key, value in content[side].items() if key not in _PLACES}
        elif "do" in content:
            rows = [[_without_absent_needs(item, apps) for item in row if _is_there(item, apps, left_out)] for row in _rows(content["do"])]
            final = next((n for n, row in enumerate(rows) if any(item.get("task") == FREE_K3S_DISKS for item in row)), None) if rolls_back else None
            content["do"] = [row for row in rows[:final] if row]
            needs = content.get("needs", {})
            content["needs"] = {name: state for need in needs for name, state in empty.get(need, {need: needs[need]}).items()}
            if not content["do"]:
                empty[f"phase/{file.stem}"] = content["needs"]
                continue
        _write(phases / file.name, content)
    return into


def _is_there(item: Mapping[str, Any], apps: Collection[str], left_out: Collection[str]) -> bool:
    return item.get("app", "") in ("", *apps) and not any(f"{kind}/{item[kind]}" in left_out for kind in ("node", "task") if kind in item)


def _write(file: Path, content: Mapping[str, Any]) -> None:
    file.write_text(json.dumps(content), encoding="utf-8")  # JSON is YAML


def _rows(do: Any) -> Iterator[list[dict[str, Any]]]:
    for row in do:
        yield row if isinstance(row, list) else [row]


def _without_absent_needs(entry: Mapping[str, Any], apps: Collection[str]) -> dict[str, Any]:
    needs = {subject: state for subject, state in entry.get("needs", {}).items() if not subject.startswith("app/") or subject[4:] in apps}
    return {**entry, "needs": needs} if "needs" in entry else dict(entry)
