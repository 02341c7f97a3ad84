"""What `migrate` says about a replica of CloudNativePG."""

from types import SimpleNamespace

import pytest

from portkey_migrate.core.cluster.workloads import POSTGRES_CLUSTER
from portkey_migrate.core.model import Observation, Ref, unflatten
from portkey_migrate.inspection.storage import postgres

RESTART = "kubectl --context target -n shop annotate clusters.postgresql.cnpg.io db cnpg.io/fencedInstances-"


@pytest.mark.parametrize(("rolling_back", "command"), [(True, RESTART), (False, "")])
def test_only_a_rollback_gets_a_command_for_a_replica_that_lacks_transactions(rolling_back, command):
    """Screens split a fix into lines, so it has to be a text."""
    cluster = unflatten({postgres.AS_PRIMARY: "{}", "status.currentPrimary": "db-1"})
    pod = {"metadata": {"name": "db-1", "ownerReferences": [{"kind": "Cluster", "name": "db"}]}}
    servers = SimpleNamespace(
        last_checkpoint=lambda _: {"database": "1", "position": 20, "shut_down": True}, position=lambda _: {"database": "1", "position": 10}
    )
    systems = {"cloudnative-pg": servers, "target": SimpleNamespace(kubectl=lambda: ("kubectl", "--context", "target"))}
    context = SimpleNamespace(get=lambda _: Observation(cluster), list=lambda *_: [pod], system=systems.get, rolling_back=rolling_back)
    result = postgres.is_complete(context, Ref("source", POSTGRES_CLUSTER, "shop", "db"))
    assert (result.verdict, result.fix.rpartition(": ")[2]) == ("not-yet", command)
