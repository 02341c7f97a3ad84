"""Guards that only slow cases on real clusters reach otherwise: the claims of a StatefulSet."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from portkey_migrate.core.model import Member, Observation
from portkey_migrate.moves.registry import check_by_id
from tests.support.inventories import make_image, make_inventory

LEDGER = replace(make_inventory("ledger", make_image("ledger", "image")), members=(Member("StatefulSet", "ledger", 1, "ledger"),))


def context_of(inventory, objects):
    """`objects`: by cluster and kind."""
    return SimpleNamespace(
        inventory=inventory,
        sides=("source", "target"),
        rolling_back=False,
        get=lambda ref: Observation(objects.get((ref.system, ref.kind))),
        system=lambda _: SimpleNamespace(kubectl=lambda: ("kubectl", "--context", "home")),
    )


@pytest.mark.parametrize("side", ["source", "target"])
@pytest.mark.parametrize("when", ["whenScaled", "whenDeleted"])
@pytest.mark.parametrize(("policy", "verdict"), [("Delete", "block"), ("Retain", "ok")])
def test_statefulset_that_deletes_its_claims_is_refused(side, when, policy, verdict):
    spec = {"volumeClaimTemplates": [{"metadata": {"name": "data"}}], "persistentVolumeClaimRetentionPolicy": {when: policy}}
    result = check_by_id("statefulsets-keep-their-claims").run(context_of(LEDGER, {(side, "StatefulSet"): {"spec": spec}}))
    assert result.verdict == verdict, result.message


@pytest.mark.parametrize(("volume", "verdict"), [("pvc-1", "ok"), ("pvc-new", "block")])
def test_app_does_not_return_to_a_claim_with_another_volume(volume, verdict):
    claim = {"spec": {"volumeName": volume}, "status": {"phase": "Bound"}}
    result = check_by_id("claims-have-their-volumes").run(context_of(LEDGER, {("source", "PersistentVolumeClaim"): claim}))
    assert result.verdict == verdict, result.message
