"""The only server of K3s is erased, and Talos has its signing key, which nothing but the secrets of Talos contains."""

import base64
import shutil

import pytest
import yaml

from portkey_migrate.commands.rehearsal.rehearse import rehearse
from portkey_migrate.lab.machines import k3s_commands
from portkey_migrate.systems.k3s.token_signer import signer_of
from portkey_migrate.systems.talos import signing_key
from portkey_migrate.systems.talos.private_folder import PrivateFolder
from tests.long.moves.test_everything_at_once import SOLO, serves
from tests.support.lab_operator import canary, encodings

pytestmark = pytest.mark.world("fork")


def test_plan_with_the_issuer_of_k3s_gives_talos_its_key(tmp_path, monkeypatch):
    create = PrivateFolder.create

    def keep_a_copy(self, name, text):  # the rehearsal deletes its private directory, and its commands are forked from this process
        (tmp_path / name).write_text(text)
        return create(self, name, text)

    monkeypatch.setattr(PrivateFolder, "create", keep_a_copy)
    home = shutil.copytree(SOLO, tmp_path / "home")
    (home / "issuer.yaml").write_text(yaml.safe_dump(signing_key.patch(signer_of({}).flags)))
    plan = yaml.safe_load((home / "phases/migration.yaml").read_text())
    plan["target"]["machines"]["patches"] = [*plan["target"]["machines"].get("patches", ()), "issuer.yaml"]
    (home / "phases/migration.yaml").write_text(yaml.safe_dump(plan))

    assert set(serves(rehearse("all", seed=1, world="solo", home=home, folder=tmp_path / "run")).values()) == {"target"}

    key = signing_key.first_key(k3s_commands.signing_key(canary("solo")))
    forms = [*encodings(key.splitlines()[1]), base64.b64encode(key.encode())]
    with_key = [file.name for file in tmp_path.rglob("*") if file.is_file() and any(form in file.read_bytes() for form in forms)]
    assert with_key == ["secrets.yaml"]
