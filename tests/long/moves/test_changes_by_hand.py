"""What the owner changes on Talos during a soak neither gives a volume two writers, nor leaves an old login in effect on K3s."""

import shutil

import pytest
import yaml

from tests.long.moves.owner import K3S, TALOS, owner_of
from tests.long.moves.plans import attic_with_a_copy
from tests.long.moves.test_exposed_routes import set_login
from tests.support.lab_operator import REPO

pytestmark = pytest.mark.world("fork")
WRONG = 9


def test_removal_of_the_digest_stops_the_old_pod_first(tmp_path):
    world = tmp_path / "world.yaml"
    world.write_text(yaml.safe_dump({"like": "rack", "apps": {"wiki": {"strategy": "RollingUpdate"}}}))
    with owner_of(tmp_path, shutil.copytree(REPO / "tests/plans/rack", tmp_path / "rack"), str(world), "wiki") as wiki:
        wiki.expect(0, "advance app wiki --to protected -y --confirm rack")

        wiki.change_container(TALOS, image=wiki.pod(K3S)["containers"][0]["image"])
        wiki.operator.wait(120)

        assert wiki.get(TALOS, "Deployment", "wiki")["spec"]["strategy"] == {"type": "Recreate"}
        verdict = wiki.operator.lab.ask("verdict", request={"apps": [{"name": "wiki", "method": "copy", "state": "protected"}]})
        assert [reason for reason in verdict["reasons"] if "two writers" in reason] == []
        wiki.expect(0, "rollback app wiki -y")
        assert wiki.get(K3S, "Deployment", "wiki")["spec"]["strategy"]["type"] == "RollingUpdate"
        wiki.expect(0, "advance app wiki --to protected -y")


def test_changed_password_follows_to_k3s_and_a_changed_middleware_is_named(tmp_path):
    with owner_of(tmp_path, attic_with_a_copy(tmp_path), app="blog") as blog:
        blog.create(K3S, "Secret", "logins", type="Opaque", data={"users": "b2xk"})
        blog.create(K3S, "Middleware", "login", apiVersion="traefik.io/v1alpha1", spec={"basicAuth": {"secret": "logins"}})
        set_login(blog, K3S, is_there=True)
        blog.expect(0, "advance app blog --to protected -y --confirm attic")
        assert blog.expect(0, "guard") == ""

        blog.patch(TALOS, "Secret", "logins", data={"users": "bmV3"})
        assert "Secret blog/logins has changed on Talos" in blog.expect(WRONG, "guard")
        blog.expect(0, "refresh -y")
        assert blog.get(K3S, "Secret", "logins")["data"] == {"users": "bmV3"}
        blog.expect(0, "guard")

        blog.patch(TALOS, "Middleware", "login", spec={"basicAuth": {"realm": "family"}})
        assert "Middleware blog/login has changed on Talos" in blog.expect(WRONG, "guard")
        blog.patch(K3S, "Middleware", "login", spec={"basicAuth": {"realm": "family"}})
        blog.expect(0, "guard")


def test_finish_names_the_strategy_the_fence_and_the_generated_passphrase(tmp_path):
    world = tmp_path / "world.yaml"
    notes = {"strategy": "RollingUpdate", "volume": {"folder": "/var/lib/notes", "node": "attic"}}
    world.write_text(yaml.safe_dump({"like": "attic", "apps": {**dict.fromkeys(("photos", "blog", "feeds")), "notes": notes}}))
    (tmp_path / "home").mkdir()
    with owner_of(tmp_path, tmp_path / "home", str(world)) as owner:
        owner.expect(0, "init")
        for phase in owner.operator.home.glob("phases/[0-9]*.yaml"):
            phase.unlink()
        (owner.operator.home / "phases/1-apps.yaml").write_text("goal: The app has moved\ndo: [{app: notes}]\n")
        owner.expect(0, "advance app notes --to protected -y --confirm home")
        owner.operator.wait(49 * 3600)
        owner.expect(0, "advance -y")
        route = owner.get(TALOS, "Ingress", "notes")
        owner.operator.lab.ask("point", host=route["spec"]["rules"][0]["host"], address=route["status"]["loadBalancer"]["ingress"][0]["ip"])

        said = owner.expect(0, "finish -y --confirm home")

        report = (owner.operator.state / "closing-report.md").read_text()
    assert "Only its passphrase opens it" in said
    assert "rollout strategy Recreate in place of the default" in report
    assert "host-path-fence-notes.notes" in report
