"""A move and a commit with 429, 401, 503 and outages at random requests end as those of an equal app without them."""

import json
import subprocess
from contextlib import closing
from unittest import mock

from portkey_migrate.core.cluster.managed_fields import entries_of_others, has_fields_to_return
from tests.e2e.areas.gitops.parts import InGit, platform
from tests.e2e.areas.gitops.test_flux import rolling
from tests.e2e.shared_home import in_home
from tests.support.failing_proxy import FailingProxy
from tests.support.passing_errors import PassingErrors, repeat_until_done

UNDISTURBED = "calm"
DISTURBED = "stormy"
KINDS = "deployments,services,ingresses,persistentvolumeclaims"
#: Each cluster chooses these for each object.
ALLOCATED = ("clusterIP", "clusterIPs", "volumeName")
#: The longest one outlasts the patience of a read.
DURATIONS = (0, 0, 3, 13)
ERRORS = 5


def state(cluster, app):
    """The specs and the field managers of the app's own objects, and the names of all others, without the app's name."""
    objects = json.loads(cluster.kubectl("get", f"--namespace={app}", KINDS, "--show-managed-fields", "--output=json"))["items"]
    described = {}
    for found in objects:
        name = f"{found['kind']}/{found['metadata']['name']}"
        described[name] = None
        if found["metadata"]["name"] == app:
            described[name] = {
                "spec": {field: value for field, value in found["spec"].items() if field not in ALLOCATED},
                "managers": {entry["manager"]: entry["fieldsV1"] for entry in entries_of_others(found)},
                "managed by migrate": has_fields_to_return(found),
            }
    return json.loads(json.dumps(described).replace(app, "APP"))


def with_errors(case, command, errors):
    """Repeats the command behind failing proxies until it succeeds."""

    def migrate():
        with case.start(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
            said = process.stdout.read()
        print(said)  # noqa: T201 - pytest shows it
        return process.returncode, said

    k3s, talos = (FailingProxy(cluster.kubeconfig, cluster.folder / "server.crt", errors) for cluster in case.clusters)
    with closing(k3s), closing(talos), mock.patch.dict(case.environment, KUBECONFIG=f"{k3s.kubeconfig}:{talos.kubeconfig}"):
        repeat_until_done(migrate, 2 * errors.most + 1)
    print(*errors.hits, sep="\n")  # noqa: T201 - pytest shows it
    case.after_command(command)


@in_home("git", platform, InGit(UNDISTURBED, rolling(UNDISTURBED)), InGit(DISTURBED, rolling(DISTURBED)))
def test_move_and_commit_with_passing_errors_end_as_undisturbed_ones(case):
    for goal, one_in in (("protected", 300), ("committed", 60)):
        errors = PassingErrors(1, one_in, ERRORS, DURATIONS, begin_with_a_write=True)
        case.migrate(f"advance app {UNDISTURBED} --to {goal} -y")

        with_errors(case, f"advance app {DISTURBED} --to {goal} -y", errors)

        assert len(errors.hits) > 1
        assert state(case.target, DISTURBED) == state(case.target, UNDISTURBED)
        assert state(case.source, DISTURBED) == state(case.source, UNDISTURBED)
    assert case.faults() == []
