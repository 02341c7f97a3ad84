"""The probe of ingress-nginx, which the tests on real programs do not have, leads only to the paths that `migrate` asks for."""

import re
from pathlib import Path

import pytest

from portkey_migrate.lab import copies
from portkey_migrate.lab.environment import environment_of
from portkey_migrate.rehearsal import run

pytestmark = pytest.mark.world("fork")


def test_probe_has_only_paths_that_cannot_be_guessed(tmp_path):
    request = run.RehearsalRequest("app/alpha", world="small", to="prepared", draws=False)
    with run.start_rehearsal(request, Path(__file__).parents[1] / "plans" / "two-apps", tmp_path / "state", tmp_path) as rehearsal:
        run.run_commands(rehearsal)
        assert rehearsal.state_of("app/alpha") == "prepared"
        rehearsal.lab.ask("save", path=str(tmp_path / "copy"), state=False)
    world = copies.load(tmp_path / "copy")
    (rule,) = world.store.get("source", "Ingress", "alpha", "pm-probe-alpha")["spec"]["rules"]
    prefix = re.match(r"/\.portkey-migrate-[0-9a-f]{32}", rule["http"]["paths"][0]["path"])[0]
    ingress = environment_of(world).ingresses["source"]
    paths = ("/.portkey-migrate/", "/.portkey-migrate/admin", f"{prefix}/admin", f"{prefix}/")
    assert [path for path in paths if ingress.location_for(rule["host"], path, 443).rewrite] == [f"{prefix}/"]
