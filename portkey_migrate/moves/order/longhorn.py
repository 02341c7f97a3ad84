"""The replicas of Longhorn on both clusters at one point of a plan."""

import math
from collections.abc import Iterable
from dataclasses import dataclass, replace

from portkey_migrate.core.sizes import GIB
from portkey_migrate.data.copy.store import size_for
from portkey_migrate.inspection.storage.longhorn_scheduling import Replicas
from portkey_migrate.machines.talos.longhorn_room import NO_DISK, TRIAL_COPY, Lack, Storage


@dataclass(frozen=True)
class LonghornRoom:
    """Each method returns a new state. A move goes on without the claims of `migrate`, so a lack of room for them is only a doubt."""

    storage: Storage
    k3s: Replicas
    talos: Replicas
    obstacle: Lack | None = None  # why the last step cannot be taken
    doubt: str = ""  # the first one

    @classmethod
    def at_first(cls, storage: Storage, joined: Iterable[str]) -> LonghornRoom:
        places = (place for machine in joined for place in storage.places.get(machine, ()))
        return cls(storage, storage.on_k3s, storage.empty.with_disks(places).with_claims(storage.existing))

    def after_leaving(self, machine: str) -> LonghornRoom:
        return replace(self, k3s=self.k3s.without_node(machine)) if self.k3s.placed else self

    def after_joining(self, machine: str) -> LonghornRoom:
        places = self.storage.places.get(machine)
        return replace(self, talos=self.talos.with_disks(places)) if places else self

    def after_commit(self, app: str) -> LonghornRoom:
        return replace(self, k3s=self.k3s.without_rebuilds(self._names(app))) if self.k3s.placed else self

    def after_preparing(self, app: str, *, is_tried: bool) -> LonghornRoom:
        """The storage test comes before the first app, so even one without a volume needs a disk."""
        if not self.storage.places:
            return self
        if not self.talos.free:
            return replace(self, obstacle=NO_DISK)
        claims = self.storage.claims.get(app, ())
        talos = self.talos.with_claims(claims) if claims else self.talos
        doubt = self.doubt or (self._about_trial(app, talos) if is_tried else "") or self._about_rollback(app)
        return replace(self, talos=talos, obstacle=self.storage.lack(talos, claims), doubt=doubt)

    def _about_trial(self, app: str, talos: Replicas) -> str:
        claims = self.storage.claims.get(app, ())
        copies = [claim._replace(name=f"the trial's copy of {claim.name}", size=min(claim.size, TRIAL_COPY)) for claim in claims]
        lack = self.storage.lack(talos.with_claims(copies), copies)
        return f"{app} cannot be tried: {lack.what}. Give `migrate try` a smaller `--copy-up-to`" if lack else ""

    def _about_rollback(self, app: str) -> str:
        """A rollback keeps the files that it replaces in a further claim on K3s."""
        names = self._names(app)
        sizes = {claim: math.ceil(size_for(0, int(claim.used)) / GIB) * GIB for claim in self.k3s.placed if claim.name in names}
        stores = {claim._replace(name=f"kept files of {claim.name}", size=min(claim.size, size)): claim.name for claim, size in sizes.items()}
        placed = self.k3s.with_claims(stores).placed if stores and self.k3s.free else {}
        for store in (store for store in stores if placed.get(store) == ()):
            what = f"Longhorn on K3s will lack {math.ceil(store.size / GIB)} GiB for the files that a rollback replaces in {stores[store]}"
            return f"{what}. Set `keep-replaced-in` of {app} to a PVC with enough free space"
        return ""

    def _names(self, app: str) -> set[str]:
        return {claim.name for claim in self.storage.claims.get(app, ())}
