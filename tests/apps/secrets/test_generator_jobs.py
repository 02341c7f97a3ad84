"""Jobs that generate passwords."""

import pytest

from portkey_migrate.apps.secrets.checks import secret_generator_is_quiet
from tests.support.manifests import manifest
from tests.support.two_clusters import TwoClusters


@pytest.mark.parametrize(("active", "verdict"), [(1, "block"), (0, "ok")])
def test_running_generator_is_found_before_talos_exists(active, verdict):
    clusters = TwoClusters([manifest("Job/secrets/secret-generator-1", status={"active": active})], [])
    del clusters.systems["target"]
    assert secret_generator_is_quiet(clusters.context()).verdict == verdict
