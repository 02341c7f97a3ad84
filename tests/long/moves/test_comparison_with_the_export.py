"""An all-at-once migration ends by comparing Talos with the export of K3s."""

import pytest

from tests.long.moves.owner import K3S, TALOS, Owner, owner_of
from tests.releases.stories import SOAK
from tests.support.homes import answer

pytestmark = pytest.mark.world("fork", "subprocess", "sleep")

NAME = "settings"
GO_ON = "-y --confirm home"


def test_object_that_talos_lacks_blocks_the_end_until_it_is_copied_again(tmp_path):
    (home := tmp_path / "home").mkdir()
    with owner_of(tmp_path, home, "solo", "notes") as owner:
        platform = Owner(owner.operator, "kube-system")
        platform.create(K3S, "ConfigMap", NAME, data={"zone": "home"})
        owner.expect(0, "init --strategy all-at-once")
        answer(home)
        owner.operator.change_plan("192.168.0.99", "192.168.1.99", "migration.yaml")
        for _ in range(20):
            if owner.operator.states().get("app/notes") == "protected":
                break
            owner.expect(0, f"advance --once {GO_ON}")
        assert platform.get(TALOS, "ConfigMap", NAME)

        platform.delete(TALOS, "ConfigMap", NAME)
        owner.operator.wait(SOAK)
        said = owner.expect(3, f"advance task nothing-is-forgotten {GO_ON}")
        assert f"Talos lacks ConfigMap/kube-system/{NAME}" in said
        for command in ("rollback task copy-platform", "advance task copy-platform"):
            assert f"migrate {command}" in said
            owner.expect(0, f"{command} {GO_ON}")
        owner.expect(0, f"advance task nothing-is-forgotten {GO_ON}")
