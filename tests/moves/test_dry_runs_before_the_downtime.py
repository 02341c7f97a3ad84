"""What K3s refuses or cannot try stops an all-at-once migration, because Talos answers only when all apps are down."""

import pytest

from portkey_migrate.moves.registry import check_by_id
from tests.support.accepting import accepting
from tests.support.demanding_app import all_at_once, home_with
from tests.support.manifests import manifest

BY_A_POLICY = 'admission webhook "validate.kyverno.svc" denied the request: the label team is required'
BY_POD_SECURITY = 'violates PodSecurity "baseline:latest": hostPath volumes'


def result_of(check, home, refusal):
    k3s = home.systems["source"]
    k3s.rules = list
    k3s.can_i = lambda **_: {"allowed": True}
    k3s.refusal_of = lambda ref, _: refusal if ref.kind == "Deployment" else ""
    k3s.dry_run_pod = lambda **_: {"status": 403, "message": refusal, "spec": {}}
    return check_by_id(check).run(home.context(home.inventory()))


@pytest.mark.parametrize(
    ("check", "refusal"), [("copies-are-valid", BY_A_POLICY), ("pods-pass-pod-security", BY_A_POLICY), ("pods-pass-pod-security", BY_POD_SECURITY)]
)
def test_refusal_that_talos_may_repeat_blocks_until_it_is_accepted(tmp_path, check, refusal):
    (tmp_path / "own.yaml").write_text("cluster: {apiServer: {admissionControl: [{name: PodSecurity}]}}")
    home = all_at_once(home_with(manifest("Namespace//pm-pod-security")), tmp_path, "own.yaml")
    result = result_of(check, home, refusal)
    assert result.verdict == "block"
    assert "- app/wiki:dry-run:" in result.fix
    home.plan = accepting(home.plan, "app/wiki:dry-run")
    assert result_of(check, home, refusal).verdict == "warn"


def test_dry_run_that_the_role_does_not_allow_blocks(tmp_path):
    home = all_at_once(home_with(), tmp_path)
    home.systems["source"].rules = list
    home.systems["source"].can_i = lambda **_: {"allowed": False}
    result = home.check("copies-are-valid")
    assert (result.verdict, "migrate roles" in result.fix) == ("block", True)
