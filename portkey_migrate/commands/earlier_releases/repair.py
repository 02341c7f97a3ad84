"""`migrate doctor --repair`: gives the deployers the fields that releases up to 0.4.0 have kept (CHANGELOG.md).

It records nothing, because it also runs after `migrate finish`. Each object gets one patch, which changes no value and can be repeated. It also
creates the fence of a copied `hostPath`, which releases up to 0.5.0 lack.
"""

import itertools
import json
import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from http import HTTPStatus
from pathlib import Path
from typing import TYPE_CHECKING, Any

from portkey_migrate.apps.earlier_releases.field_owners import ManagedObject, Repair
from portkey_migrate.apps.gitops.platforms import clusters_of
from portkey_migrate.commands.earlier_releases.repair_screen import COMMAND, Findings, Place, Setting
from portkey_migrate.commands.session.connections import environment
from portkey_migrate.commands.session.doctor import Finding
from portkey_migrate.commands.session.plan_files import load_plan
from portkey_migrate.core.cluster.context import context_without_journal
from portkey_migrate.core.cluster.managed_fields import OUR_MANAGER, our_fields
from portkey_migrate.core.cluster.names import ARGOCD, STAND_IN_FIELD
from portkey_migrate.core.cluster.workloads import BUILT_IN
from portkey_migrate.core.errors import MigrateError, NoKubeconfig, NoReply, Refused, SendError, SendRefused, Unreachable, WrongCluster
from portkey_migrate.core.hints import Fix, Hint
from portkey_migrate.core.model import CLUSTERS, AppInventory, Change, Observation, Plan, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import warn
from portkey_migrate.core.text import count, listed
from portkey_migrate.data.volumes.host_path_fence import fence_host_paths
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.platform.shared_deployers import objects_of
from portkey_migrate.journal import seal
from portkey_migrate.journal.queries import ReadOnlyJournal
from portkey_migrate.moves import kinds
from portkey_migrate.systems.kube.clients import KUBECTL
from portkey_migrate.systems.kube.listings import PASSING, list_everything

if TYPE_CHECKING:
    from portkey_migrate.commands.session.connections import Connections
    from portkey_migrate.commands.session.prompts import Options
    from portkey_migrate.journal.rows import Subject
    from portkey_migrate.systems.kube.api import Kube
    from portkey_migrate.systems.kube.catalog import Kind

_MOVED = "moved apps"
_AS_ADMINISTRATOR = Hint(f"{COMMAND} --kubeconfig FILE", "with the kubeconfig of an administrator")
#: No deployer applies these.
_NOT_READ = PASSING | {"Pod", "ReplicaSet", "Node"}
#: What a move stops on K3s, and what a rollback carries back.
_CHANGED_ON_K3S = (*BUILT_IN, "Service", "ConfigMap", "Secret")
#: kubectl has a shorter command for these than a patch.
_VARIABLE = re.compile(r"[\w.]+\.containers\[(?P<container>[\w-]+)]\.env\[(?P<name>\w[\w.-]*)]")
_AT_REST = ("planned", "committed", "reclaimed", "forgotten")
_ON_TALOS = ("committed", "reclaimed")
_NUMBERS = itertools.count(1)  # each attempt to send needs its own token
_ATTEMPTS = 3  # a controller can write the status of an object between our read and our patch


def _inventories(apps: Iterable[Subject], journal: ReadOnlyJournal) -> Iterator[AppInventory]:
    """As their moves have recorded them."""
    for app in apps:
        recorded = [move.found for move in journal.transitions(app.id) if move.found]
        if isinstance(inventory := kinds.by_name("app").restore(recorded[-1] if recorded else {}), AppInventory):
            yield inventory


def _objects_of(apps: Iterable[Subject], journal: ReadOnlyJournal) -> set[str]:
    names: set[str] = set()
    for inventory in _inventories(apps, journal):
        names |= objects_of(inventory) | {f"Secret/{name}" for name in inventory.secrets}
    return names


def _moving_apps(journal: ReadOnlyJournal) -> list[Subject]:
    return [app for app in journal.subjects() if app.kind == "app" and (app.state not in _AT_REST or journal.open_transition(app.id))]


def still_moving(journal: ReadOnlyJournal) -> set[str]:
    """The objects on Talos that a move may still change."""
    return _objects_of(_moving_apps(journal), journal)


def back_on_k3s(journal: ReadOnlyJournal) -> set[str]:
    """The objects on K3s that a rollback has changed, and that no move uses now."""
    apps = [app for app in journal.subjects() if app.kind == "app"]
    on_k3s = [app for app in apps if app.state in ("planned", "prepared") and not journal.open_transition(app.id)]
    returned = [app for app in on_k3s if any(move.direction == "back" for move in journal.transitions(app.id))]
    in_use = _objects_of((app for app in apps if app not in on_k3s), journal) if returned else set()
    return {name for name in _objects_of(returned, journal) - in_use if ObjectKey.parse(name).kind in _CHANGED_ON_K3S}


def need_for_a_repair(connections: Connections, journal: ReadOnlyJournal) -> list[Finding]:
    try:
        names = _unrepaired_workloads(connections.kube("target"), journal)
    except MigrateError as error:
        return [Finding(_MOVED, warn(f"they were not read: {error.what}", Fix(to_copy=COMMAND)))]
    what = f"a setting that you remove from {listed(names)} can stay in effect, because an earlier release has kept the fields"
    return [Finding(_MOVED, warn(what, Fix(to_copy=COMMAND)))] if names else []


def _unrepaired_workloads(kube: Kube, journal: ReadOnlyJournal) -> list[str]:
    """The names of the workloads on Talos that show the need for a repair."""
    found = (ManagedObject(kind, manifest) for kind in BUILT_IN for manifest in kube.list(kind)[0])
    copies = [ObjectKey.of(one.manifest) for one in found if one.is_whole_copy and not one.follows_its_release and not _is_ours(one.manifest)]
    moving = still_moving(journal) if copies else ()
    return [key.name for key in copies if str(key) not in moving]


def _is_ours(manifest: Object) -> bool:
    """Whether it is a temporary object of `migrate`, or one that Helm or a controller has made for itself."""
    metadata = manifest["metadata"]
    is_marked = metadata["name"].startswith(("pm-", OUR_MANAGER)) or any(label.startswith(OUR_MANAGER) for label in metadata.get("labels") or ())
    return is_marked or manifest.get("type") == "helm.sh/release.v1" or bool(metadata.get("ownerReferences") or value_at(manifest, STAND_IN_FIELD))


@dataclass
class Repairs:
    """Reads both clusters, and then repairs what it has found."""

    connections: Connections
    journal: ReadOnlyJournal
    findings: Findings = field(default_factory=Findings)
    _kubes: dict[str, Kube] = field(default_factory=dict)
    _applied_releases: set[tuple[str, str]] = field(default_factory=set)  # those of Helm that use server-side apply
    _fences: dict[Place, Change] = field(default_factory=dict)

    @classmethod
    def read(cls, folder: Path, state: Path, options: Options) -> Repairs:
        plan = load_plan(folder)
        connections = environment(replace(options, prompt=None), plan)
        seal.refuse_untrusted(state, connections.name)
        journal = ReadOnlyJournal(state)
        repairs = cls(connections.with_journal(journal, options), journal)
        repairs.read_talos()
        repairs.read_k3s()
        repairs.read_fences(plan)
        return repairs

    def read_talos(self) -> None:
        kube = self._connect("target")
        moving = still_moving(self.journal)
        listing = list_everything(kube, without=_NOT_READ, keep=_if_managed)
        if "forbidden" in listing.unread.values():
            raise Refused("the repair may not list all objects on Talos", hint=_AS_ADMINISTRATOR)
        self.findings.notes += [f"{kind} was not read on Talos: {why}." for kind, why in listing.unread.items()]
        if apps := [app.name for app in _moving_apps(self.journal)]:
            self.findings.notes.append(f"The objects of {listed(apps)} on Talos are left out until the commit.")
        workloads = (ManagedObject(kind, manifest) for kind in BUILT_IN for manifest in listing.objects.get(kind, ()) if manifest)
        self._applied_releases = {workload.release for workload in workloads if workload.has_deployer}
        for kind, manifests in sorted(listing.objects.items()):
            for manifest in filter(None, manifests):
                key = ObjectKey(kind, manifest["metadata"].get("namespace", ""), manifest["metadata"]["name"])
                if str(key) not in moving:
                    self._examine(Place("target", key), manifest)

    def read_k3s(self) -> None:
        """Only an app that was rolled back still runs there."""
        names = () if self.connections.k3s_may_be_gone() else back_on_k3s(self.journal)
        try:
            for key in sorted(map(ObjectKey.parse, names)):
                if manifest := self._connect("source").raw(*key):
                    self._examine(Place("source", key), manifest)
        except (Unreachable, NoKubeconfig) as error:
            self.findings.notes.append(f"The apps that were rolled back to K3s were not read: {error.what}.")

    def read_fences(self, plan: Plan) -> None:
        """An app of Argo CD gets none: it has been applied from Git, and a move after a rollback has to create it with its `hostPath`."""
        apps = [app for app in self.journal.subjects() if app.kind == "app" and app.state in _ON_TALOS and not self.journal.open_transition(app.id)]
        context = context_without_journal("", self.connections.ports, {"target": self._connect("target")}, plan)
        for inventory in _inventories(apps, self.journal):
            for step in fence_host_paths(inventory) if clusters_of(inventory.platforms)[1].gitops.name != ARGOCD else ():
                if not context.exists(ref := step.ref(context)):
                    change = Change(ref, None, {}, step.sent_only(replace(context, inventory=inventory)))
                    self._fences[Place("target", ObjectKey(ref.kind, "", ref.name))] = change
        self.findings.fences += self._fences
        self.findings.to_repair += self._fences

    def _connect(self, side: str) -> Kube:
        if side not in self._kubes:
            kube, pin = self.connections.kube(side), self.journal.pins().get(side)
            if pin is not None and kube.identity() != (pin.uid, pin.ca_sha256):
                raise WrongCluster(f"the {side} is not the pinned cluster", why=f"pinned: {pin.context}, {pin.server}", hint="migrate pin")
            self._kubes[side] = kube
        return self._kubes[side]

    def _examine(self, place: Place, manifest: Object) -> None:
        found = ManagedObject(place.key.kind, manifest)
        needs_no_apply = found.follows_its_release and found.release not in self._applied_releases
        if found.is_whole_copy and not (found.has_deployer or needs_no_apply or _is_ours(manifest)):
            self.findings.not_applied.append(place)
        repair = self._repair_of(place, manifest)
        if repair.managers is not None:
            self.findings.to_repair.append(place)
        self.findings.settings += self._settings(place, repair)

    def _repair_of(self, place: Place, manifest: Object) -> Repair:
        return ManagedObject(place.key.kind, manifest).repair(lambda patch: self._patched(place, patch, {"dryRun": "All"}))

    def _settings(self, place: Place, repair: Repair) -> Iterator[Setting]:
        kube, key = self._kubes[place.side], place.key
        target = f"{kube.kind(key.kind).argument}/{key.name}"
        for leftover in repair.leftovers:
            words: tuple[str, ...]
            if key.kind in BUILT_IN and (variable := _VARIABLE.fullmatch(leftover.name)):
                words = ("set", "env", target, "-c", variable["container"], f"{variable['name']}-")
            else:
                words = ("patch", target, "--type=json", "-p", json.dumps(leftover.deletion, separators=(",", ":")))
            yield Setting(place, leftover.name, KUBECTL.words_for(kube, key.namespace, *words) if leftover.deletion else [])

    def _patched(self, place: Place, patch: Any, query: Mapping[str, str] | None = None) -> Object | None:
        """None if the API server refuses the patch. Its reason is not shown, because it can quote the values of a Secret."""
        kube, key = self._kubes[place.side], place.key
        try:
            reply = kube.read_request("PATCH", kube.kind(key.kind).path(key.namespace, key.name), str(key), query=query, body=patch)
        except Unreachable as error:
            if not error.status:
                raise
            if error.status == HTTPStatus.FORBIDDEN and not kube.can_i(verb="patch", kind=key.kind, namespace=key.namespace)["allowed"]:
                raise Refused(f"the repair may not patch {key} on {CLUSTERS[place.side]}", hint=_AS_ADMINISTRATOR) from None
            return None
        result: Object = reply.json
        return result if reply.ok else None

    def apply(self) -> None:
        for place in self.findings.to_repair:
            try:
                repair = self._try_to_create if place in self._fences else self._try_to_repair
                has_worked = any(repair(place) for _ in range(_ATTEMPTS))
            except MigrateError as error:
                error.safe = f"The repair has stopped after {count(len(self.findings.repaired), 'object')}. You can repeat it."
                raise
            (self.findings.repaired if has_worked else self.findings.refused).append(place)

    def _try_to_create(self, place: Place) -> bool:
        kube = self._kubes[place.side]
        try:
            kube.send(self._fences[place], Observation(None), f"repair:{place.key}#{next(_NUMBERS)}")
        except NoReply as error:
            raise Unreachable(f"{place.key.kind} {place.key.name} may not have been created", why=str(error), hint=COMMAND) from None
        except SendError as error:
            if isinstance(error, SendRefused) and not kube.can_i(verb="create", kind=place.key.kind)["allowed"]:
                raise Refused(f"the repair may not create a {place.key.kind} on Talos", hint=_AS_ADMINISTRATOR) from None
        return kube.raw(*place.key) is not None

    def _try_to_repair(self, place: Place) -> bool:
        """The operator can have taken long to answer, so the object is read again."""
        manifest = self._kubes[place.side].raw(*place.key)
        managers = self._repair_of(place, manifest).managers if manifest else None
        if manifest is None or managers is None:
            return True
        patch = {"metadata": {"resourceVersion": manifest["metadata"]["resourceVersion"], "managedFields": managers}}
        return self._patched(place, patch) is not None


def _if_managed(_kind: Kind, manifest: Object) -> Object:
    """All other objects would only take memory."""
    return manifest if our_fields(manifest) else {}
