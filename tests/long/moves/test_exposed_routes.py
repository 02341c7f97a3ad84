"""A route that lacks its login on Talos is closed there. In the lab, a redirect to another host stands for the login."""

import re
from contextlib import contextmanager

import pytest

from tests.long.moves.owner import K3S, TALOS, owner_of
from tests.long.moves.plans import attic_with_a_copy

pytestmark = pytest.mark.world("fork")
LOGIN = {"redirectRegex": {"regex": "^.*$", "replacement": "https://login.example.org/"}}
MIDDLEWARES = "traefik.ingress.kubernetes.io/router.middlewares"
CLOSED = "closed-by-portkey-migrate"


def set_login(owner, side, *, is_there):
    owner.patch(side, "Ingress", owner.app, metadata={"annotations": {MIDDLEWARES: f"{owner.app}-login@kubernetescrd" if is_there else None}})
    owner.operator.wait(10)


def is_closed(owner):
    return owner.get(TALOS, "Ingress", owner.app)["spec"].get("ingressClassName") == CLOSED


@contextmanager
def found_without_login(folder):
    with owner_of(folder, attic_with_a_copy(folder), app="blog") as blog:
        blog.create(K3S, "Middleware", "login", apiVersion="traefik.io/v1alpha1", spec=LOGIN)
        set_login(blog, K3S, is_there=True)
        blog.expect(0, "advance app blog --to prepared -y --confirm attic")
        prepared = blog.get(TALOS, "Ingress", "blog")["spec"]
        set_login(blog, TALOS, is_there=False)
        said = blog.expect(3, "advance app blog -y")
        assert ("admits a client that was kept out" in said, "Ingress blog/blog is closed on Talos" in said, is_closed(blog)) == (True, True, True)
        yield blog, prepared


def test_route_stays_closed_until_it_is_repaired(tmp_path):
    with found_without_login(tmp_path) as (blog, prepared):
        blog.operator.wait(10)
        assert "`migrate` has closed Ingress blog/blog on Talos" in blog.expect(3, "preflight app blog")
        assert "is closed on Talos" in blog.expect(3, "advance app blog -y")
        assert is_closed(blog)
        set_login(blog, TALOS, is_there=True)
        blog.expect(0, "advance app blog --to protected -y")
        route = blog.get(TALOS, "Ingress", "blog")
        assert (route["spec"], "closed" in str(route["metadata"]["annotations"])) == (prepared, False)
        blog.expect(0, "rollback all -y --confirm attic")


def test_rollback_deletes_the_closed_route_and_the_app_can_move_again(tmp_path):
    with found_without_login(tmp_path) as (blog, _):
        assert "refused" in blog.expect(0, "status")
        blog.expect(0, "rollback app blog --to planned -y")
        assert blog.get(TALOS, "Ingress", "blog") is None
        blog.expect(0, "advance app blog --to protected -y")
        assert not is_closed(blog)


@contextmanager
def soaking_without_login(folder):
    home = attic_with_a_copy(folder)
    with owner_of(folder, home, app="blog") as blog:
        blog.create(K3S, "Middleware", "login", apiVersion="traefik.io/v1alpha1", spec=LOGIN)
        set_login(blog, K3S, is_there=True)
        blog.expect(0, "advance app blog --to protected -y --confirm attic")
        set_login(blog, TALOS, is_there=False)
        yield blog, home


def test_guard_and_preflight_print_the_command_that_closes_a_route(tmp_path):
    with soaking_without_login(tmp_path) as (blog, _):
        close = "advance app blog --to protected"
        for command in ("guard", "preflight app blog"):
            status, said = blog.migrate(command)
            assert (bool(status), f"migrate {close}" in said, is_closed(blog)) == (True, True, False), said
        assert "Ingress blog/blog is closed on Talos" in blog.expect(3, close)
        assert is_closed(blog)
        set_login(blog, TALOS, is_there=True)
        blog.expect(0, close)
        assert not is_closed(blog)


def test_commit_closes_a_route_until_the_plan_accepts_the_loss_of_its_login(tmp_path):
    with soaking_without_login(tmp_path) as (blog, home):
        blog.operator.wait(49 * 3600)
        said = blog.expect(3, "advance app blog -y")
        assert is_closed(blog)
        line = re.search(r"- app/blog:login:\S+", said)[0]
        with (home / "phases" / "migration.yaml").open("a") as plan:
            plan.write(f"\naccept-losses:\n  {line}\n")
        blog.expect(0, "advance app blog --to protected")
        assert "accepted by the plan" in blog.expect(0, "preflight app blog -o json")
        set_login(blog, K3S, is_there=False)  # Flux gets the app only if both clusters have the same objects
        assert "is committed" in blog.expect(0, "advance app blog -y")
        assert not is_closed(blog)
        blog.expect(0, "guard")


def test_rollback_in_the_soak_does_not_close_the_route_on_k3s(tmp_path):
    with soaking_without_login(tmp_path) as (blog, _):
        before = blog.get(K3S, "Ingress", "blog")["spec"]
        blog.expect(3, "advance app blog --to protected")
        said = blog.expect(0, "rollback app blog -y")
        route = blog.get(K3S, "Ingress", "blog")
        assert (route["spec"], "closed" in str(route["metadata"]), is_closed(blog)) == (before, False, True), said
        assert "Make the same change on K3s" not in said
