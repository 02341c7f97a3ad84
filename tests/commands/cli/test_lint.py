"""What `migrate lint` says about the versions of a plan."""

import json

import pytest

from portkey_migrate.core.model import API_VERSION
from portkey_migrate.core.model.known_products import VERSIONS


@pytest.mark.parametrize(
    ("talos", "traefik", "untried"),
    [
        ("v1.100.0", "100.0.0", ["talos v1.100.0", "traefik 100.0.0"]),
        (VERSIONS["talos"].has_run, "9.0.0", []),
        (VERSIONS["talos"].proposed, VERSIONS["traefik"].has_run, []),
    ],
)
def test_version_that_is_newer_than_any_that_has_run_is_named_without_a_warning(migrate, working_folder, talos, traefik, untried):
    task = {"task": "door", "run": ["helm", "install", "door", "oci://charts.example/traefik", "--version", traefik], "done": ["true"]}
    clusters = {"source": {"kind": "k3s"}, "target": {"kind": "talos", "talos": talos}}
    files = {
        "migration": {"schema": API_VERSION, "name": "home", "timezone": "UTC", **clusters},
        "apps": {"apps": {}},
        "1-platform": {"goal": "Talos has an ingress", "do": [task]},
    }
    for name, content in files.items():
        (working_folder / f"phases/{name}.yaml").write_text(json.dumps(content))
    result = migrate("lint", "--strict")
    assert (result.status, result.out.count("newer than any")) == (0, int(bool(untried))), result.err
    assert json.loads(migrate("lint", "-o", "json").out)["untried_versions"] == untried
