"""What makes a Secret of Talos equal to that of K3s, so that its controller does not change it back."""

from collections.abc import Iterator

from portkey_migrate.apps.copies.copy_record import COPY_STEP
from portkey_migrate.apps.copies.platform_records import Drift, drift_of_copy, read_records
from portkey_migrate.apps.copies.platform_repetition import how_to_repeat, repetition_of
from portkey_migrate.apps.patch_commands import kubectl_lines, patch_command
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import CLUSTERS, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta
from portkey_migrate.inspection.network.route_addresses import readable
from portkey_migrate.inspection.objects import writers
from portkey_migrate.inspection.objects.writers import Values

SEAL_FOR_BOTH = "Seal it with the K3s key, because K3s lacks the keys that Talos adds"


def differing_keys(original: Object, copy: Object) -> list[str]:
    on_k3s, on_talos = (secret.get("data") or {} for secret in (original, copy))
    return sorted(key for key in {*on_k3s, *on_talos} if on_k3s.get(key) != on_talos.get(key))


def make_equal(original: Object, copy: Object, context: Context) -> Iterator[Fix]:
    key, writer = ObjectKey.of(original), writers.writer_of(original)
    name = f"{key.namespace}/{key.name}"
    is_kept = writers.values_of(original, context) is Values.KEPT
    if writer is writers.SEALED_SECRETS and writers.writer_of(copy) is writer:
        yield Fix(f"Sealed Secrets writes {name}: apply the same SealedSecret on both clusters. {SEAL_FOR_BOTH}")
    elif writer is writers.MIRROR and (mirrored := writers.original_of(copy)):
        yield Fix(f"{name} is a mirror: give {mirrored.namespace}/{mirrored.name} the same values on both clusters")
    elif writer is writers.EXTERNAL_SECRETS and not is_kept:
        yield Fix(f"External Secrets writes {name}. Let both clusters read the store again, and compare their stores if that does not help:")
        yield from _copy_changed_stores(context)
        for side in CLUSTERS:
            for maker in writers.external_secrets_of(key, context, "source"):
                annotate = ["-n", key.namespace, "annotate", f"externalsecret/{ObjectMeta(maker).name}"]
                yield from kubectl_lines(context, side, annotate, ["--overwrite", f"force-sync={context.now():%Y%m%d%H%M%S}"])
    else:
        yield Fix(f"unless something on Talos depends on its own values of {name}, replace them with those from K3s:")
        yield from _forget_requests(original, context) if writer is writers.CERT_MANAGER else ()
        yield from _copy_values(key, context, with_annotations=is_kept)
        for extra in sorted((copy.get("data") or {}).keys() - (original.get("data") or {}).keys()):
            yield from patch_command(context, key.ref("target"), op="remove", path=f"/data/{extra}")


def _copy_changed_stores(context: Context) -> Iterator[Fix]:
    records = read_records(context)
    outdated = {key for key in records.copies if "SecretStore" in key.kind and drift_of_copy(key, records, context) is Drift.OUTDATED}
    if any(records.copies[key].step == COPY_STEP for key in outdated):
        yield from how_to_repeat(context)
    yield from (repetition_of(task) for task in context.plan.tasks.values() if not outdated.isdisjoint(map(ObjectKey.parse, task.copies)))


def _forget_requests(original: Object, context: Context) -> Iterator[Fix]:
    """cert-manager issues again if the key does not fit its latest request (facts/certificates-and-secrets#certificates)."""
    key = ObjectKey("Certificate", ObjectMeta(original).namespace, ObjectMeta(original).annotations.get(writers.CERTIFICATE_NAME, ""))
    for certificate in readable(context, "target", key.kind) or ():
        if ObjectKey.of(certificate) == key and (revision := value_at(certificate, "status.revision")):
            delete = ["-n", key.namespace, "delete", "--ignore-not-found"]
            yield from kubectl_lines(context, "target", delete, [f"certificaterequest/{key.name}-{revision}"])


def _copy_values(key: ObjectKey, context: Context, *, with_annotations: bool) -> Iterator[Fix]:
    """The values pass through a pipe. External Secrets accepts them only together with their hash."""
    place = ["-n", key.namespace, f"secret/{key.name}"]
    command, arguments = kubectl_lines(context, "source", ["get", *place])
    template = "\n    data: {.data}\n    metadata:\n      annotations: {.metadata.annotations}" if with_annotations else "data: {.data}"
    yield command
    yield from (Fix(to_copy=line) for line in f"{arguments.to_copy} \\\n  -o 'jsonpath={template}' |".splitlines())
    yield from kubectl_lines(context, "target", ["patch", *place], ["--type=merge", "--patch-file=/dev/stdin"])
