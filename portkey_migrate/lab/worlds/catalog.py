"""The simulated worlds, one YAML file each. They are written from facts about the clusters, never from a plan.

`like: WORLD` starts with everything of another world, `apps-of: WORLD` takes only its apps. A cluster with `argocd: null` has no Argo CD.
`applied: REVISION` then names the manifests that people have applied there. A cluster with `products` has only these (`homes.py`), and its apps
have the fields that `home_manifests.py` lists.

`migrate init` writes such a file too. Its `simplified` and `not-simulated` say how it differs from the real home; they change nothing here.
"""

import copy
from collections.abc import Collection, Mapping
from functools import cache
from importlib import resources
from pathlib import Path
from typing import Any

import yaml

from portkey_migrate.lab.latency import Range
from portkey_migrate.lab.objects.store import merge_patch
from portkey_migrate.lab.world import Simulation
lazy from portkey_migrate.lab.worlds.builder import build_world  # it imports most of the lab, which the completion of a name does not need

_FOLDER = resources.files("portkey_migrate.lab.worlds")
_BELONGS_TO_APPS = ("apps", "git", "together", "usb", "pinned")


def names() -> list[str]:
    return sorted(one.name.removesuffix(".yaml") for one in _FOLDER.iterdir() if one.name.endswith(".yaml"))


@cache
def facts(name_or_file: str) -> dict[str, Any]:
    """A world's file, merged over the one that `like` names. Do not change the result. Raises `KeyError` for an unknown world."""
    path = Path(name_or_file)
    if name_or_file in names():
        content: dict[str, Any] = yaml.load((_FOLDER / f"{name_or_file}.yaml").read_text(), yaml.CSafeLoader)
    elif path.suffix in (".yaml", ".yml") and path.is_file():
        content = yaml.safe_load(path.read_text())  # its errors quote the line
    else:
        raise KeyError(f"no world is named {name_or_file}; choose one of {', '.join(names())}, or a file")
    base_name, apps_name = content.pop("like", None), content.pop("apps-of", None)
    base = facts(base_name) if base_name else {}
    if apps_name:
        apps = facts(apps_name)
        base = dict(merge_patch(base, {key: apps[key] for key in _BELONGS_TO_APPS if key in apps}))
    return dict(merge_patch(base, content)) if base else content


def make(name_or_file: str, seed: int, ranges: Mapping[str, Range] | None = None, without: Collection[str] = ()) -> Simulation:
    """A world in which everything has been running for some hours. The ledger is empty.

    `ranges`: other durations than the usual ones. `without`: the apps of a real home to leave out.
    """
    return build_world(without_apps(facts(name_or_file), without), seed, ranges)


def without_apps(home: Mapping[str, Any], names: Collection[str]) -> Mapping[str, Any]:
    """The facts that `migrate init` has written, without some apps and the calls to them."""
    if not names:
        return home
    apps = {name: {**app} for name, app in home["apps"].items() if name not in names}
    for app in apps.values():
        app["calls"] = [call for call in app.get("calls", ()) if call.get("app") not in names]
    clusters = copy.deepcopy(home["clusters"])
    for cluster in clusters.values():
        for listed in (cluster.get("flux", {}).get("apps", []), cluster.get("applications", [])):
            listed[:] = [name for name in listed if name not in names]
    return {**home, "apps": apps, "clusters": clusters}
