"""The Pods of a move's copy start beside the placeholder, but never choose the node of the volume."""

import pytest

from portkey_migrate.data.copy.early_start import StartCopy
from tests.data.copy.test_copies import FIRST, SIDES, Home
from tests.support.cluster_with_pods import APP


@pytest.mark.parametrize(("annotations", "pods"), [({}, 0), ({"volume.kubernetes.io/selected-node": "cellar"}, 1)])
def test_pods_start_early_only_if_the_claim_has_its_node(annotations, pods):
    home = Home()
    home.clusters["target"].put("PersistentVolumeClaim", APP, metadata={"annotations": annotations})

    home.attempt(StartCopy(APP, APP, "source", "first"))

    assert [len(home.helpers(side)) for side in SIDES] == [pods, pods]
    assert len(home.helpers("source", "Service")) == pods  # for the test of the copy back
    home.start(FIRST)
    assert home.request()["pass"] == "early"
