"""The field managers that an object gets when `migrate` gives its fields back."""

from portkey_migrate.core.cluster.managed_fields import entries_of_others, returned_managers

APP = 'k:{"name":"app"}'
MADE_BY = {"f:metadata": {"f:annotations": {"f:portkey-migrate.io/made-by": {}}}}


def entry(manager, fields, operation="Update", **more):
    return {"manager": manager, "operation": operation, "apiVersion": "apps/v1", "fieldsType": "FieldsV1", "fieldsV1": fields, **more}


def of_spec(*names):
    return {"f:spec": {f"f:{name}": {} for name in names}}


def live(*entries, **spec):
    return {"apiVersion": "apps/v1", "metadata": {"managedFields": list(entries)}, "spec": {"replicas": 1, "paused": False, **spec}}


def test_deployer_gets_its_fields_and_migrate_keeps_only_its_own_annotation():
    copy = live(entry("portkey-migrate", of_spec("paused") | MADE_BY), entry("portkey-migrate", of_spec("replicas"), subresource="scale"))
    helm = entry("helm", of_spec("replicas"), "Apply")
    assert returned_managers(copy, [helm]) == [helm, entry("portkey-migrate", MADE_BY)]


def test_second_time_needs_no_patch():
    helm = entry("helm", of_spec("replicas"), "Apply")
    assert returned_managers(live(helm, entry("portkey-migrate", MADE_BY)), [helm]) is None


def test_deployer_that_has_applied_the_copy_also_gets_the_field_that_it_could_not_remove():
    copy = live(entry("portkey-migrate", of_spec("paused", "replicas")), entry("helm", of_spec("replicas"), "Apply"))
    both = entry("helm", of_spec("paused", "replicas"), "Apply")
    assert returned_managers(copy, [both]) == [both]


def test_field_that_another_client_has_changed_since_stays_with_it():
    autoscaler = entry("kube-controller-manager", of_spec("replicas"), subresource="scale")
    copy = live(entry("portkey-migrate", of_spec("paused")), autoscaler)
    assert returned_managers(copy, [entry("helm", of_spec("paused", "replicas"))]) == [autoscaler, entry("helm", of_spec("paused"))]


def test_nobody_gets_a_field_or_an_item_that_the_copy_lacks():
    item = {".": {}, "f:name": {}}
    earlier = {"f:spec": {"f:loadBalancerIP": {}, "f:containers": {APP: item, 'k:{"name":"gone"}': item}, "f:tags": {'v:"a"': {}, 'v:"b"': {}}}}
    copy = live(containers=[{"name": "app"}], tags=["a"])
    assert returned_managers(copy, [entry("helm", earlier)]) == [entry("helm", {"f:spec": {"f:containers": {APP: item}, "f:tags": {'v:"a"': {}}}})]


def test_withheld_field_has_no_manager():
    copy = live(entry("portkey-migrate", of_spec("paused", "replicas")))
    entries = returned_managers(copy, [entry("helm", of_spec("paused", "replicas"))], [("f:spec", "f:paused")])
    assert entries == [entry("helm", of_spec("replicas"))]


def test_list_without_a_manager_is_not_empty():
    """The API server would ignore it."""
    assert [*returned_managers(live(entry("portkey-migrate", of_spec("replicas"))), [])] == [{}]


def test_managers_of_a_status_are_not_carried():
    helm = entry("helm", of_spec("replicas"))
    assert entries_of_others(live(helm, entry("k3s", {"f:status": {}}, subresource="status"), entry("portkey-migrate", MADE_BY))) == [helm]
