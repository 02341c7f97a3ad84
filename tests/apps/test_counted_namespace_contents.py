"""The quota of a namespace counts the objects that the role of `migrate` may not list."""

from unittest.mock import Mock

import pytest

from portkey_migrate.apps.objects import namespace


@pytest.mark.parametrize(
    ("kind", "number", "verdict"),
    [("serviceaccounts", "1", "ok"), ("configmaps", "1", "ok"), ("serviceaccounts", "2", "not-yet"), ("secrets", "1", "not-yet")],
)
def test_only_what_every_namespace_has_is_not_counted(kind, number, verdict):
    kube, context, key = Mock(), Mock(), namespace.quota_key(kind)
    kube.contents.return_value = {"kinds": [kind], "objects": [], "forbidden": [kind]}
    context.get.return_value.object = {"status": {"hard": {key: "0"}, "used": {key: number}}}
    kube.kubectl.return_value = ("kubectl", "--context", "talos")
    context.system.return_value = kube
    assert namespace._is_empty(context, "notes").verdict == verdict
