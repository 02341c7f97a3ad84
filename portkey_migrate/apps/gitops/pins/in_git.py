"""Which pinned digests Git lacks, and how the owner adds them."""

import json
from collections.abc import Iterator
from contextlib import suppress

from portkey_migrate.apps.gitops.flux.objects import KUSTOMIZATION, RELEASE, source_of
from portkey_migrate.apps.patch_commands import kubectl_lines, patch_command
from portkey_migrate.core import yaml_writer
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import ARGOCD
from portkey_migrate.core.cluster.workloads import pod_spec
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.hints import FileEdit, Fix, file_lines
from portkey_migrate.core.model import Member, Ref, value_at
from portkey_migrate.core.model.changes import ObjectKey, annotation_path
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.inspection.assignment.deployers import deployer_of
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.platform.shared_deployers import resource_name
from portkey_migrate.inspection.workloads.images import digest, images_of, tag_of
from portkey_migrate.systems.kube.clients import FLUX_CLI

#: Flux does not show what a suspended Kustomization would apply. With this annotation on a workload, its owner says that Git has its digests.
DIGESTS_IN_GIT = "portkey-migrate.io/digests-in-git"


def member_at(context: Context, workload: Ref) -> Member:
    return next(member for member in inventory_of(context).members if member.ref(workload.system) == workload)


def pins_of(member: Member, workload: Object) -> list[str]:
    """The images to which a move has added their digests."""
    return sorted(image for image in set(images_of(pod_spec(member.kind, workload))) if digest(image) and tag_of(image) in member.tagged_images)


def pins_to_remove(context: Context, member: Member) -> list[str]:
    """The images of a workload on Talos, each as `TAG@DIGEST`, from which GitOps would take the digest."""
    workload = context.get(member.ref("target")).object or {}
    pins = pins_of(member, workload)
    if not pins:
        return []
    if context.uses("target", ARGOCD):
        return pins if differs_from_git(context, member.ref("target")) else []
    if value_at(workload, annotation_path(DIGESTS_IN_GIT)):
        return []
    original = _original(context, member)
    if original is None:
        return pins
    release = deployer_of(original, RELEASE)
    if release is None and deployer_of(original) is None:  # it was applied by hand, beside the objects of Flux
        return []
    # After a rollback, Flux on K3s has applied what Git says by now.
    in_git = json.dumps([images_of(pod_spec(member.kind, original)), _spec_on_talos(context, release)])
    return [pin for pin in pins if digest(pin) not in in_git]


def differs_from_git(context: Context, workload: Ref) -> bool:
    """Whether Argo CD on Talos reports a workload as out of sync."""
    applications = context.list("target", "Application", context.names("target").argocd_namespace) if context.uses("target", ARGOCD) else ()
    resources = (resource for application in applications for resource in value_at(application, "status.resources") or [])
    name = f"{workload.kind}/{workload.namespace}/{workload.name}"
    return any(resource_name(resource) == name and resource.get("status") == "OutOfSync" for resource in resources)


def _original(context: Context, member: Member) -> Object | None:
    """The workload on K3s, which has the labels of its deployer."""
    try:
        return context.get(member.ref("source")).object
    except Unreachable as error:
        if error.is_outage:
            raise
        return None


def _spec_on_talos(context: Context, deployer: ObjectKey | None) -> Object:
    return (value_at(context.get(deployer.ref("target")).object, "spec") or {}) if deployer is not None else {}


# ---- the remedy ----


def keep_digests(context: Context, member: Member) -> list[Fix]:
    """What lets a workload keep its digests, so that its commit restarts nothing. Empty if GitOps would remove none."""
    pins = pins_to_remove(context, member)
    name = f"{member.kind} {member.name}"
    if not pins:
        return []
    lines = file_lines(*(f"image: {pin}" for pin in pins))
    if context.uses("target", ARGOCD):
        then = Fix("in the values of a Helm chart, add the digest to the tag. Then refresh the Application on Talos")
        return [FileEdit(f"to keep what runs, commit this for {name}:"), *lines, then]
    original = _original(context, member) or {}
    if release := deployer_of(original, RELEASE):
        return [*_in_release(context, release, pins)]
    return [
        FileEdit(f"to keep what runs, commit and push this for {name}:"),
        *lines,
        Fix("then let Flux on Talos fetch it, and tell `migrate` that Git has it:"),
        *_fetch(context, deployer_of(original, KUSTOMIZATION)),
        *kubectl_lines(context, "target", ["-n", member.namespace, "annotate", f"{member.kind.lower()}/{member.name}"], [f"{DIGESTS_IN_GIT}=true"]),
    ]


def _in_release(context: Context, release: ObjectKey, pins: list[str]) -> Iterator[Fix]:
    """A post-renderer fits any chart. The copy on Talos needs it too, because it is resumed before its Kustomization updates it."""
    renderer = {"kustomize": {"images": [_override(pin) for pin in pins]}}
    yield FileEdit(f"to keep what runs, add this to the spec of HelmRelease {release.name}, commit and push:")
    yield from file_lines(*yaml_writer.document({"postRenderers": [renderer]}).splitlines())
    yield Fix("then let Flux on Talos fetch it, and add it to the suspended copy there:")
    with suppress(Unreachable):
        yield from _fetch(context, deployer_of(context.get(release.ref("source")).object or {"metadata": {}}))
    is_first = not _spec_on_talos(context, release).get("postRenderers")
    path, value = ("/spec/postRenderers", [renderer]) if is_first else ("/spec/postRenderers/-", renderer)
    yield from patch_command(context, release.ref("target"), op="add", path=path, value=value)


def _override(pin: str) -> dict[str, str]:
    """With the tag in `name`, Kustomize leaves the image alone once the chart has another tag (facts/flux#image-overrides)."""
    tag = tag_of(pin).rpartition("/")[2].partition(":")[2]
    return {"name": tag_of(pin), **({"newTag": tag} if tag else {}), "digest": digest(pin)}


def _fetch(context: Context, kustomization: ObjectKey | None) -> Iterator[Fix]:
    manifest = context.get(kustomization.ref("target")).object if kustomization is not None else None
    if manifest is not None and (source := source_of(manifest)):
        kind = source.kind.partition(".")[0].removesuffix("Repository").lower()
        yield Fix(to_copy=FLUX_CLI.line(context, "target", source.namespace, "reconcile", "source", kind, source.name))
