"""The table of who writes a Secret. Copying, seeding, comparing, rolling back and rebuilding all ask here (docs/reference/secrets.md)."""

import re
from enum import Enum, auto
from typing import NamedTuple

from portkey_migrate.core.cluster.names import ACCOUNT_TOKEN
from portkey_migrate.core.errors import NotServed
from portkey_migrate.core.model import Fields, split_path, value_at
from portkey_migrate.core.model.changes import ObjectKey, annotation_path
from portkey_migrate.core.model.kind_names import kind_name_of
from portkey_migrate.inspection.assignment.objects import Lister, Object
from portkey_migrate.inspection.objects.metadata import REFLECTS, Until, carried_metadata
from portkey_migrate.systems.kube.ownership import COPY_ANNOTATIONS
from portkey_migrate.systems.kube.secret import IS_AUTHORITY

EXTERNAL_SECRET, SEALED_SECRET = "ExternalSecret", "SealedSecret.bitnami.com"
SEALING_KEY = "sealedsecrets.bitnami.com/sealed-secrets-key"
MANAGED = "sealedsecrets.bitnami.com/managed"
#: External Secrets writes a Secret again if its values do not have this hash.
DATA_HASH = "reconcile.external-secrets.io/data-hash"
CERTIFICATE_NAME = "cert-manager.io/certificate-name"
_CREDENTIALS = (ACCOUNT_TOKEN, "kubernetes.io/tls", "kubernetes.io/dockerconfigjson")
#: An app whose value is generated again within so many hours cannot depend on it.
_HOURS_OF_A_ROTATION = 7 * 24


class Values(Enum):
    """What Talos must have of the values."""

    EQUAL = auto()
    KEPT = auto()  # the same, although the controller writes other ones when it first sees the Secret
    RENEWED = auto()  # each cluster has its own, and no data depends on them


class Writer(NamedTuple):
    name: str  # "": no controller
    annotations: tuple[str, ...] = ()  # the beginnings of those by which it is known
    owner: str = ""  # or the kind of the owner
    takes_over: str = ""  # the annotation without which the controller of Talos would not manage a copy


BY_HAND = Writer("")
KUBERNETES = Writer("Kubernetes", ("kubernetes.io/service-account.name",))
MIRROR = Writer("a mirror", REFLECTS)
CERT_MANAGER = Writer("cert-manager", (CERTIFICATE_NAME, "cert-manager.io/issuer-name"), "Certificate")
SEALED_SECRETS = Writer("Sealed Secrets", (MANAGED,), SEALED_SECRET, takes_over=MANAGED)
EXTERNAL_SECRETS = Writer("External Secrets", ("reconcile.external-secrets.io/",), EXTERNAL_SECRET)
OTHER_CONTROLLER = Writer("a controller", ("cert-manager.io/", "objectset.rio.cattle.io/"))
#: The first row that fits decides.
WRITERS = (KUBERNETES, MIRROR, SEALED_SECRETS, EXTERNAL_SECRETS, CERT_MANAGER, OTHER_CONTROLLER)
#: These write what another object says, so only that one has to be equal on both clusters.
FROM_OTHER_OBJECTS = (MIRROR, SEALED_SECRETS, EXTERNAL_SECRETS)


def writer_of(setting: Object) -> Writer:
    """Of a Secret or a ConfigMap. Its metadata is enough."""
    owners = {kind_name_of(owner) for owner in setting["metadata"].get("ownerReferences") or ()}
    annotations = setting["metadata"].get("annotations") or {}
    known = (writer for writer in WRITERS if writer.owner in owners or any(name.startswith(writer.annotations) for name in annotations))
    return next(known, KUBERNETES if setting.get("type") == ACCOUNT_TOKEN else OTHER_CONTROLLER if owners else BY_HAND)


def values_of(secret: Object, cluster: Lister) -> Values:
    """Of a Secret of K3s, or of the one cluster whose objects are given."""
    writer = writer_of(secret)
    makers = external_secrets_of(ObjectKey.of(secret), cluster, "source") if writer is EXTERNAL_SECRETS else []
    if any(is_written_once(maker) or (has_generator(maker) and not _rotates(maker)) for maker in makers):
        return Values.KEPT
    # K3s annotates what it applies from a file, and cert-manager reads annotations of the owner. Neither renews such a Secret.
    is_of_the_owner = writer is BY_HAND or (writer is OTHER_CONTROLLER and not secret["metadata"].get("ownerReferences"))
    is_renewed = any(map(has_generator, makers)) or (is_credential(secret) and not is_of_the_owner)
    return Values.RENEWED if is_renewed else Values.EQUAL


def is_credential(secret: Object) -> bool:
    """Whether it is a certificate or a token, on which no data depends. Clients depend on a CA."""
    is_certificate = {"tls.crt", "tls.key"} <= {*(secret.get("data") or ())} <= {"ca.crt", "tls.crt", "tls.key"}
    return (secret.get("type") in _CREDENTIALS or is_certificate) and not secret.get(IS_AUTHORITY)


def metadata_of_a_copy(secret: Object, *, has_original: bool = True) -> Fields:
    """Some tools keep values in annotations, so the journal gets only their names.

    `has_original`: Talos has what a mirror reflects. Otherwise Reflector would delete the copy (facts/certificates-and-secrets#mirrors).
    """
    carried = carried_metadata(secret, *([Until.ORIGINAL_ARRIVES] if has_original else []))
    fields = {path: value for path, value in carried.items() if path.startswith("metadata.labels.")}
    if annotations := [split_path(path)[-1] for path in carried if path not in fields]:
        fields[COPY_ANNOTATIONS] = annotations
    return {**fields, annotation_path(name): "true"} if (name := writer_of(secret).takes_over) else fields


def original_of(mirror: Object) -> ObjectKey | None:
    """The Secret whose values a mirror gets."""
    annotations = mirror["metadata"].get("annotations") or {}
    namespace, _, name = next((annotations[key] for key in REFLECTS if key in annotations), "").strip().rpartition("/")
    return ObjectKey("Secret", namespace or mirror["metadata"]["namespace"], name) if name else None


# ---- External Secrets (facts/certificates-and-secrets#external-secrets) ----


def external_secrets_of(secret: ObjectKey, cluster: Lister, side: str) -> list[Object]:
    """The ExternalSecrets that write a Secret."""
    try:
        makers = cluster.list(side, EXTERNAL_SECRET, secret.namespace)
    except NotServed:
        return []
    return [maker for maker in makers if (value_at(maker, "spec.target.name") or maker["metadata"]["name"]) == secret.name]


def has_generator(maker: Object) -> bool:
    entries = (*(value_at(maker, "spec.data") or ()), *(value_at(maker, "spec.dataFrom") or ()))
    return any(value_at(entry, "sourceRef.generatorRef") for entry in entries)


def is_written_once(maker: Object) -> bool:
    """Otherwise each change of the ExternalSecret, also of a label, writes the Secret again."""
    policy = value_at(maker, "spec.refreshPolicy")
    never_again = policy == "CreatedOnce" or (policy != "OnChange" and not re.search("[1-9]", _interval(maker)))
    return never_again or bool(value_at(maker, "spec.target.immutable"))


def _rotates(maker: Object) -> bool:
    hours = re.match(r"(\d+)[\d.]*h", _interval(maker))
    return value_at(maker, "spec.refreshPolicy") != "OnChange" and (hours is None or int(hours[1]) <= _HOURS_OF_A_ROTATION)


def _interval(maker: Object) -> str:
    return str((maker.get("spec") or {}).get("refreshInterval", "1h"))
