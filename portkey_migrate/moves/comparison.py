"""What has changed in an app since its move. `rollback`, `guard`, `adopt` and `finish` ask here.

Each cluster is compared with its own recorded state, because some objects differ on purpose. What is equal on both now is no difference.
"""

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from portkey_migrate.apps.objects.carrying import CarrySetting
from portkey_migrate.apps.objects.changes import scaled
from portkey_migrate.apps.objects.state import IMAGE, SETTINGS, AppOnCluster, RecordedStates
from portkey_migrate.apps.secrets.remedies import SEAL_FOR_BOTH
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import BUILT_IN, is_off, stopped_fields
from portkey_migrate.core.model import CLUSTERS, matches
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.network.routes import ROUTE_KINDS
from portkey_migrate.inspection.objects.writers import BY_HAND, CERT_MANAGER, SEALED_SECRETS, Values, is_credential, values_of, writer_of
from portkey_migrate.inspection.workloads.images import digest
from portkey_migrate.journal.to_undo import in_effect
from portkey_migrate.traffic.answers.closed_routes import was_closed
lazy from portkey_migrate.journal.queries import Queries

SAME_ON_K3S = "Make the same change on K3s first"
_SHOWN_FIELDS = 8


class Difference(NamedTuple):
    text: str  # names the object and its fields, and never a value of it
    sides: tuple[str, ...] = ()  # the clusters that have, or may have, the only copy of the change
    remedy: str = ""  # "": a rollback need not ask
    carry: CarrySetting | None = None
    is_image: bool = False
    lacks_permission: bool = False  # it names kinds that our role may not list


class Record:
    """What the moves have recorded that started an app on Talos, since it was prepared."""

    def __init__(self, journal: Queries, subject: str) -> None:
        self.states: dict[str, dict[str, str]] = {}
        self.digests, self.unread, self.has_run = set[str](), set[str](), False
        moves, ahead = in_effect(journal.transitions(subject)), None
        prepared = max((move.id for move in moves if "planned" in (move.leaves, move.reaches) and move.ended), default=0)
        for row in (row for move in moves if move.id >= prepared for row in journal.rows(move.id)):
            if row.name == "images-are-equal" and row.result is not None:
                self.digests.update(str(row.result.value).split(", "))
            if recorded := RecordedStates.of(row.result):
                self.unread.update(recorded.unread)
                ahead = recorded.states
            if (recorded and recorded.needs_no_start) or (row.attempt and (row.item.get("effect") == "starts:target" or recorded)):
                self.has_run = True
                self._add({side: self.unpinned(state) for side, state in (ahead or {}).items()})

    def _add(self, states: dict[str, dict[str, str]]) -> None:
        """A later move settles only what is equal by then, so a change that a rollback has left on Talos stays known."""
        for side, state in states.items():
            self.states.setdefault(side, state).update(states["source"].items() & states["target"].items())

    def unpinned(self, state: Mapping[str, str]) -> dict[str, str]:
        """Without the digests that K3s ran, which a move adds and GitOps removes."""
        return {name: text.partition("@")[0] if digest(text) in self.digests else text for name, text in state.items()}


def compare(record: Record, context: Context) -> list[Difference]:
    """Raises `Unreachable` if a cluster does not answer. Clusters that never run together have no differences."""
    can_compare = context.inventory is not None and context.inventory.moves_alone and context.sides == tuple(CLUSTERS)
    return [*_Comparison(record, context).differences()] if can_compare else []


def answer(found: list[Difference], context: Context) -> tuple[str, str]:
    """As `GuardRecord.changes` keeps it for `migrate status`."""
    return context.now().isoformat(), "; ".join(change.text for change in found)


class _Comparison:
    def __init__(self, record: Record, context: Context) -> None:
        self.record, self.context, self.unread = record, context, set[str]()
        self.source, self.target = self.apps = [AppOnCluster(context, side, self.unread) for side in CLUSTERS]
        self.inventory = self.source.inventory
        named = {*map(ObjectKey.parse, record.states.get("target", ())), *self.target.used_by(self.target.own, *SETTINGS)}
        self.now = {app.side: record.unpinned(app.state(named)) for app in self.apps}

    def differences(self) -> Iterator[Difference]:
        inventory, then = self.inventory, self.record.states
        new_claims = self.target.new_claims()
        for name in sorted(new_claims):
            remedy = "Move its files into a PVC that the app had before and mount only that, in Git too, or copy them to K3s yourself"
            yield Difference(f"{name} is new on Talos, and its data does not go back", ("target",), remedy)
        for name in sorted({*self.now["source"], *self.now["target"]} - new_claims):
            key = ObjectKey.parse(name)
            if key.kind not in self.unread and self.now["source"].get(name) != self.now["target"].get(name):
                yield from self._changed(key) if then and key.kind not in self.record.unread else self._unrecorded(key)
        if any(scaled(inventory, self.target.own)):
            texts = scaled(inventory, self.target.own | self.target.objects("HorizontalPodAutoscaler"))
            remedy = "" if "HorizontalPodAutoscaler" in self.unread or not then else "Scale it on K3s after the rollback"
            yield from (Difference(f"{text} on Talos", (), remedy) for text in texts)
        for member in filter(is_off, inventory.members) if inventory.adoption is None else ():
            key = ObjectKey(member.kind, member.namespace, member.name)
            if key in self.target.own and not matches(self.target.own[key], stopped_fields(member)):
                yield Difference(f"{key} was switched on after its move, and stays off on K3s until you start it there")
        if self.unread:
            yield Difference(f"{listed(sorted(self.unread))} cannot be compared without the roles that `migrate roles` prints", lacks_permission=True)

    def _unrecorded(self, key: ObjectKey) -> Iterator[Difference]:
        """No move has recorded the object, as for an adopted app, so it is unknown which side has changed."""
        if key.kind == IMAGE and self.record.digests and str(key) in self.now["target"]:
            yield self._image(key, ("target",))
        elif key.kind in SETTINGS and str(key) in self.now["target"] and not self._is_renewed(key):
            yield Difference(
                f"{key} differs between K3s and Talos, and no record says which has changed{self._differing_fields(key)}", tuple(CLUSTERS)
            )

    def _changed(self, key: ObjectKey) -> Iterator[Difference]:
        name, then = str(key), self.record.states
        changed = [side for side in CLUSTERS if self.now[side].get(name) != then[side].get(name)]
        sides = tuple(side for side in changed if name in self.now[side])
        if not changed or (key.kind in SETTINGS and self._is_renewed(key) and self._has_controller(key)) or self._differs_only_by_the_move(key):
            return
        if not sides:
            returns = key.kind == "NetworkPolicy" and changed == ["target"] and self.target.own
            yield from [Difference(f"{key} was removed on {_named(changed)}", (), SAME_ON_K3S if returns else "")] if key.kind != IMAGE else []
        elif key.kind in ROUTE_KINDS and was_closed(self.target.objects(key.kind).get(key, {})):
            yield Difference(f"{key} is closed on Talos, because it has lost its login there")
        elif key.kind == IMAGE:
            yield self._image(key, sides)
        elif "target" not in sides:
            yield Difference(f"{key} was changed on K3s only{self._differing_fields(key)}", sides)
        elif key in self.target.others:
            yield Difference(f"{key} on Talos {self.now['target'][name]}, and does not go back", sides, "Stop it, and create it on K3s afterwards")
        elif key.kind in SETTINGS and changed == ["target"] and name in self.now["source"]:
            yield self._setting(key)
        else:
            remedy = "Give K3s the right content first" if "source" in sides else SAME_ON_K3S
            text = f"{key} was {'changed' if name in then['target'] else 'added'} on {_named(sides)}{self._differing_fields(key)}"
            yield Difference(text, sides, "" if key.kind in SETTINGS and self._is_renewed(key) else remedy)

    def _differs_only_by_the_move(self, key: ObjectKey) -> bool:
        """Whether both clusters have got the same change of a workload whose folders or nodes have other names on Talos."""
        return key.kind in BUILT_IN and all(key in app.own for app in self.apps) and not self._differing_fields(key)

    def _differing_fields(self, key: ObjectKey) -> str:
        """The journal has only a digest of an object, so this compares the clusters."""
        if key.kind == "Service":
            return " (its endpoints or its external name)"
        if any(str(key) not in self.now[app.side] or key in app.others for app in self.apps):
            return ""
        on_k3s, on_talos = (app.fields_of(key) for app in self.apps)
        names = sorted(name for name in {*on_k3s, *on_talos} if on_k3s.get(name) != on_talos.get(name))
        return f" (the clusters differ in {listed(names, _SHOWN_FIELDS)})" if names else ""

    def _image(self, key: ObjectKey, sides: tuple[str, ...]) -> Difference:
        text = f"{key.name} has the new image {self.now[sides[-1]][str(key)]} on {CLUSTERS[sides[-1]]}"
        return Difference(text, sides, SAME_ON_K3S, is_image=True) if "target" in sides else Difference(text, sides)

    def _setting(self, key: ObjectKey) -> Difference:
        """A Secret or a ConfigMap that has changed on Talos alone."""
        name, then, remedy = str(key), self.record.states, SAME_ON_K3S
        changed = f"{key} was changed on Talos{self._differing_fields(key)}"
        old, new = (app.objects(key.kind)[key] for app in self.apps)
        assignment = read_assignment(self.context, self.context.app)
        if key.kind == "Secret" and (values_of(old, self.context) is Values.KEPT or (writer_of(old) is CERT_MANAGER and not is_credential(old))):
            obstacle = "each cluster generates its own"
            remedy = "Give K3s its values and annotations first (docs/reference/secrets.md)"
        elif writer_of(old) is SEALED_SECRETS:
            obstacle, remedy = "Sealed Secrets writes it", f"Apply its SealedSecret on K3s first. {SEAL_FOR_BOTH}"
        elif self._has_controller(key):
            obstacle, remedy = "a controller writes it", "Change it first where the controller on K3s reads it"
        elif deployers := key in assignment.objects and assignment.deployers.of(key):
            obstacle, remedy = f"{deployers[0].kind} {deployers[0].name} deploys it", f"{SAME_ON_K3S}, and in Git or its values if they lack it"
        elif name in self.inventory.shared or any(key in app.used_by(app.others, key.kind) for app in self.apps):
            obstacle = "others read it too"
        elif then["source"].get(name) != then["target"].get(name):
            obstacle = "it already differed from the one on K3s"
        elif old.get("immutable") or old.get("type") != new.get("type"):
            obstacle, remedy = "K3s cannot update it", "Recreate it on K3s first"
        else:
            return Difference(changed, ("target",), carry=CarrySetting(*key, self.now["source"][name]))
        return Difference(f"{changed}, but {obstacle}", ("target",), "" if self._is_renewed(key) else remedy)

    def _has_controller(self, key: ObjectKey) -> bool:
        return any(writer_of(found) is not BY_HAND for app in self.apps if (found := app.objects(key.kind).get(key)))

    def _is_renewed(self, key: ObjectKey) -> bool:
        """Whether no data depends on it. The owner can renew a certificate or a token by hand too."""
        found = self.target.objects(key.kind).get(key) or self.source.objects(key.kind)[key]
        is_bundle = key.kind == "ConfigMap" and [*(found.get("data") or ())] == ["ca.crt"]
        return is_bundle or is_credential(found) or (key.kind == "Secret" and values_of(found, self.context) is Values.RENEWED)


def _named(sides: tuple[str, ...] | list[str]) -> str:
    return " and on ".join(CLUSTERS[side] for side in sides)
