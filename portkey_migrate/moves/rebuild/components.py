"""The objects of the copied platform that a rebuild takes from a saved copy. Git brings the others, once its engine runs."""

from collections.abc import Iterator
from dataclasses import replace
from typing import NamedTuple

from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import Plan
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import group_and_kind, is_kubernetes_group
from portkey_migrate.core.model.known_products import PRODUCTS, products_of_kind
from portkey_migrate.inspection.assignment.assignment import assign
from portkey_migrate.inspection.assignment.objects import CLAIM, ClusterObjects, Object, ObjectMeta, unmarked
from portkey_migrate.inspection.platform.components import Way
from portkey_migrate.inspection.platform.fates import DEFINITION, Fates
from portkey_migrate.inspection.platform.planned_copy import terms_of
from portkey_migrate.moves.rebuild.contents import Contents

_ENGINES = (PRODUCTS["argocd"], PRODUCTS["flux-system"])
#: In the order of a restore. A webhook refuses each request until its Pods run, and `settings` need CRDs from Git.
STAGES = ("crds", "claims", "objects", "services", "webhooks", "settings")


class SavedList(NamedTuple):
    """Objects that are saved and restored together."""

    stage: str
    manager: str  # the field manager that the owner's next upgrade has no conflict with
    objects: list[Object]  # only their kinds and names

    @property
    def file(self) -> str:
        return f"platform/{self.stage}-of-{self.manager}.yaml"


def objects_to_save(contents: Contents, plan: Plan) -> set[ObjectKey]:
    """The platform of Talos, found as that of K3s was. A component that Talos has from elsewhere is left to its owner."""
    cluster = contents.cluster
    assignment = assign(ClusterObjects(map(unmarked, cluster.values()), cluster.kinds, cluster.unread), plan)
    fates = Fates(assignment, replace(terms_of(plan, cluster), left=(), carried=None, not_copied={}))
    found = {key for key in fates.with_needs(fates.candidates) if contents.lasts(key) and key not in assignment.index.owners}
    is_token = {key for key in found if "kubernetes.io/service-account.name" in ObjectMeta(cluster[key]).annotations}
    return {key for key in found - is_token if not contents.comes_from_git(key)} | found.intersection(_of_the_engine(fates))


def _of_the_engine(fates: Fates) -> Iterator[ObjectKey]:
    for component in (one for one in fates.components if one.way is Way.COPIED and one.products and one.products[0] in _ENGINES):
        yield from fates.with_needs(fates.origins.parts_of(component.workloads))
        of_release = fates.deployed_by(fates.assignment.deployers.release_of(component.workloads[0]))
        yield from (key for key in of_release if is_kubernetes_group(group_and_kind(key.kind)[0]))
        groups = {group.partition(".")[2] if group[0].isupper() else group for group in component.products[0].groups.split()}
        definitions = fates.assignment.index.of_kind(DEFINITION)
        yield from (key for key in definitions if key.name.endswith(tuple(groups)) or component.products[0] in products_of_kind(key.name))


def saved_lists(keys: set[ObjectKey], contents: Contents) -> list[SavedList]:
    groups = {key.name.partition(".")[2] for key in keys if key.kind == DEFINITION}
    lists = grouped(((_stage_of(key, groups, contents), _manager_of(contents.cluster[key])), _named(contents.cluster[key])) for key in sorted(keys))
    return sorted((SavedList(*place, objects) for place, objects in lists.items()), key=lambda found: (STAGES.index(found.stage), found.manager))


def _stage_of(key: ObjectKey, groups: set[str], contents: Contents) -> str:
    group = group_and_kind(key.kind)[0]
    if not is_kubernetes_group(group):
        return "objects" if group in groups else "settings"
    if group in ("admissionregistration.k8s.io", "apiregistration.k8s.io"):
        return "webhooks"
    return (
        "services" if contents.has_cluster_ip(key) else {DEFINITION: "crds", CLAIM: "claims", "PersistentVolume": "claims"}.get(key.kind, "objects")
    )


def _manager_of(manifest: Object) -> str:
    """Flux and Argo CD take over the fields of kubectl."""
    return "helm" if "meta.helm.sh/release-name" in ObjectMeta(manifest).annotations else "kubectl"


def _named(manifest: Object) -> Object:
    metadata = {field: manifest["metadata"][field] for field in ("name", "namespace") if field in manifest["metadata"]}
    return {"apiVersion": manifest["apiVersion"], "kind": manifest["kind"], "metadata": metadata}
