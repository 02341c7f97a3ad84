"""Each row of the table of writers."""

import base64

import pytest

from portkey_migrate.core.model import unflatten
from portkey_migrate.inspection.assignment.objects import ClusterObjects, ObjectIndex
from portkey_migrate.inspection.objects import writers
from portkey_migrate.inspection.objects.writers import Values
from portkey_migrate.systems.kube import certificates
from portkey_migrate.systems.kube.ownership import COPY_ANNOTATIONS
from portkey_migrate.systems.kube.secret import masked
from tests.support.manifests import manifest

AUTHORITY = certificates.new_authority()
LEAF = certificates.issued({"data": AUTHORITY}, {"server-name": "wiki.example"}, "")["tls.pem"]
ISSUED = {"cert-manager.io/certificate-name": "key"}
SYNCED = {writers.DATA_HASH: "a hash of the values"}
REFLECTS = {"reflector.v1.k8s.emberstack.com/reflects": "certs/wildcard"}
GENERATOR = {"dataFrom": [{"sourceRef": {"generatorRef": {"kind": "Password", "name": "key"}}}]}


def secret(annotations=None, certificate="", **fields):
    data = {"tls.crt": certificate, "tls.key": ""} if certificate else {"password": ""}
    return masked(b"key", manifest("Secret/wiki/key", annotations=annotations, data=data, **fields))


def values(found, *others):
    return writers.values_of(found, ObjectIndex(ClusterObjects.from_manifests(others)))


@pytest.mark.parametrize(
    ("found", "expected"),
    [
        (secret(), Values.EQUAL),
        (secret(certificate=LEAF), Values.EQUAL),
        (secret({"objectset.rio.cattle.io/owner-name": "wildcard"}, LEAF), Values.EQUAL),
        (secret({"cert-manager.io/allow-direct-injection": "true"}, LEAF), Values.EQUAL),
        (secret(ISSUED, LEAF), Values.RENEWED),
        (secret(ISSUED, base64.b64encode(b"no certificate").decode()), Values.RENEWED),
        (secret(ISSUED, AUTHORITY["ca.crt"]), Values.EQUAL),
        (secret(REFLECTS, LEAF), Values.RENEWED),
        (secret(REFLECTS, AUTHORITY["ca.crt"]), Values.EQUAL),
        (secret(REFLECTS), Values.EQUAL),
        (secret(owner=manifest("SealedSecret.bitnami.com/wiki/key")), Values.EQUAL),
        (secret(type="kubernetes.io/service-account-token"), Values.RENEWED),
    ],
)
def test_only_what_a_controller_renews_may_differ_and_never_a_ca(found, expected):
    assert values(found) is expected


@pytest.mark.parametrize(
    ("spec", "expected"),
    [
        ({}, Values.EQUAL),
        ({"refreshInterval": "0"}, Values.KEPT),
        ({**GENERATOR, "refreshInterval": "0s"}, Values.KEPT),
        ({**GENERATOR, "refreshInterval": "1h0m0s", "refreshPolicy": "CreatedOnce"}, Values.KEPT),
        ({**GENERATOR, "refreshInterval": "1h", "refreshPolicy": "OnChange"}, Values.KEPT),
        ({**GENERATOR, "refreshInterval": "87600h"}, Values.KEPT),
        ({**GENERATOR, "target": {"immutable": True}}, Values.KEPT),
        ({**GENERATOR, "refreshInterval": "30m"}, Values.RENEWED),
        (GENERATOR, Values.RENEWED),
        ({**GENERATOR, "refreshInterval": "0", "target": {"name": "other"}}, Values.EQUAL),
    ],
)
def test_value_of_external_secrets_is_kept_unless_it_follows_a_store_or_rotates(spec, expected):
    assert values(secret(SYNCED), manifest("ExternalSecret/wiki/key", spec)) is expected


@pytest.mark.parametrize("kind", ["SealedSecret", "ExternalSecret", "Certificate"])
def test_owner_of_another_group_is_not_taken_for_a_known_controller(kind):
    assert writers.writer_of(secret(owner=manifest(f"{kind}.example.org/wiki/key"))) is writers.OTHER_CONTROLLER


def annotations_of_a_copy(found, **options):
    return writers.metadata_of_a_copy(found, **options).get(COPY_ANNOTATIONS, [])


def test_copy_has_what_its_controller_needs_and_the_journal_no_trace_of_the_values():
    original = secret({**ISSUED, **SYNCED, "kapp.k14s.io/original": "the values"})
    assert annotations_of_a_copy(original) == [*ISSUED, "kapp.k14s.io/original"]
    assert "the values" not in str(writers.metadata_of_a_copy(original))
    sealed = writers.metadata_of_a_copy(secret(owner=manifest("SealedSecret.bitnami.com/wiki/key")))
    assert unflatten(sealed)["metadata"]["annotations"] == {writers.MANAGED: "true"}


def test_mirror_without_its_original_is_a_plain_secret_so_that_reflector_does_not_delete_it():
    assert annotations_of_a_copy(secret(REFLECTS)) == [*REFLECTS]
    assert annotations_of_a_copy(secret(REFLECTS), has_original=False) == []
