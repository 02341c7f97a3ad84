"""Which objects have an operator's state, and when the task and a move send it."""

import pytest

from portkey_migrate.apps.operators.discovery import state_of_app, state_of_copies
from portkey_migrate.apps.platform.copy.task import COPY_PLATFORM_TASK
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.operator_state import OperatorState
from portkey_migrate.core.model.tasks import CopiedObjects
from portkey_migrate.inspection.assignment.reading import read_assignment
from tests.support.manifests import manifest, of_release, workload
from tests.support.two_clusters import TwoClusters

KEYRING = "Keyring.lock.example.org/wiki/wiki"
SECRET = "Secret/wiki/key"
STATE = OperatorState(((SECRET, KEYRING),), (KEYRING,))


def with_owner(owner):
    resource = manifest(owner, status={"id": "a"})
    return TwoClusters([workload("Deployment/wiki/wiki"), resource, manifest(SECRET, owner=resource)], [])


def state_of_task(clusters, *new):
    assignment = read_assignment(clusters.context())
    return state_of_copies(assignment.objects, {*map(ObjectKey.parse, new)}, assignment)


def test_task_leaves_alone_what_talos_had_before():
    clusters = with_owner(KEYRING)
    assert state_of_task(clusters, KEYRING, SECRET) == state_of_task(clusters, KEYRING) == STATE
    assert state_of_task(clusters, SECRET) == OperatorState(STATE.owned)
    assert not state_of_task(clusters)


@pytest.mark.parametrize("owner", ["Certificate/wiki/wiki", "Grant.k8s.mariadb.com/wiki/wiki"])
def test_known_product_writes_its_own_status_and_references(owner):
    assert not state_of_task(with_owner(owner), owner, SECRET)


def test_app_brings_no_secret_into_the_namespace_of_another_app():
    resource = manifest("Vault.lock.example.org//wiki", **of_release("wiki", "wiki"))
    secrets = [manifest(f"Secret/{namespace}/key", owner=resource) for namespace in ("wiki", "blog")]
    clusters = TwoClusters([workload("Deployment/wiki/wiki", **of_release("wiki", "wiki")), resource, *secrets], [])
    assignment = read_assignment(clusters.context())
    assert state_of_app(assignment.apps["wiki"], assignment).settings == [SECRET]


def steps(*objects, state=STATE):
    names = [item.name for item in COPY_PLATFORM_TASK.forward(None, CopiedObjects(objects, operator_state=state))["done"]]
    return [name.replace("target/", "").partition("/")[0].partition(".")[0] for name in names]


def test_operator_is_copied_after_its_state_and_has_time_to_replace_it():
    assert steps(SECRET, KEYRING, "Deployment/wiki/operator")[4:17] == [
        *("platform-object:Secret", "platform-object:Keyring", "give-to-owner:Secret", "carry-status:Keyring", "platform-object:Deployment"),
        *("platform-pods:Deployment", "platform-webhooks:Keyring", "await-operators:target@first", "give-to-owner:Secret", "carry-status:Keyring"),
        *("await-operators:target@again", "operators-have-their-state", "return-fields:Namespace"),
    ]


@pytest.mark.parametrize("cause", ["Deployment/wiki/operator", "ValidatingWebhookConfiguration//operator"])
def test_fields_are_returned_before_a_webhook_can_be_down(cause):
    """In a repetition, Talos has the webhook, and the new template restarts its Pods."""
    order = steps("ConfigMap/wiki/settings", cause, state=OperatorState())
    assert order.index("return-fields:ConfigMap") < order.index(f"platform-object:{ObjectKey.parse(cause).kind}")
