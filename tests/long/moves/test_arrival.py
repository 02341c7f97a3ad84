"""Whole moves in the lab of an app whose image Git names by a tag."""

import pytest
import yaml

from portkey_migrate.commands.rehearsal.rehearse import rehearse
from portkey_migrate.journal import read

pytestmark = pytest.mark.world("fork")


def test_argo_cd_app_with_a_tag_runs_the_digest_of_k3s_until_its_commit(tmp_path, repo):
    """A rolling update would then start a second Pod on its volume."""
    world = tmp_path / "world.yaml"
    app = {"image": "ghcr.io/dani-garcia/vaultwarden:1.34.3", "strategy": "RollingUpdate"}
    world.write_text(yaml.safe_dump({"like": "portkey", "apps": {"vaultwarden": app}}))
    document = rehearse("app/vaultwarden", seed=1, folder=tmp_path / "run", home=repo, world=str(world), to="committed")
    assert (document["reasons"], document["blocked_by"]) == ([], [])
    with read.reading(tmp_path / "run" / "state" / "journal.db") as db:
        sent = [name.partition(":")[0] for (name,) in db.execute("SELECT name FROM rows WHERE attempt > 0")]
    assert [name for name in sent if name.endswith(("pin-images", "strategy"))] == ["pin-images", "unpin-images", "restore-strategy"]
