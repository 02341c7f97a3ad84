"""Apps: the workloads that are moved together, with their data and their traffic."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any, ClassVar

from portkey_migrate.apps.discovery_fences import with_fences
from portkey_migrate.apps.objects.object_rules import USUAL_KINDS
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import own_name
from portkey_migrate.core.model import App, AppInventory, Database, Entry, Host, Member, Plan, Volume, tasks
from portkey_migrate.core.model.inventory import BY_POLICY
from portkey_migrate.core.model.relays import BY_RELAYS, Relay, RelayPort
from portkey_migrate.core.model.ways import COPY, REBIND
from portkey_migrate.moves.by_hand import read_adopted, refuse_if_moved_or_gone
from portkey_migrate.moves.inventory import read_inventory
from portkey_migrate.moves.kinds import Kind
from portkey_migrate.moves.state_machines.app import ADOPTED, ALL_AT_ONCE, ONE_BY_ONE
from portkey_migrate.moves.state_machines.lifecycle import Lifecycle


class Apps(Kind[AppInventory]):
    name = "app"
    inventory = AppInventory
    by_strategy: ClassVar = {tasks.ALL_AT_ONCE: ALL_AT_ONCE}
    by_method: ClassVar = {tasks.ADOPTED: ADOPTED}
    meanings: ClassVar = {
        "planned": "Users are on K3s. Nothing was created on Talos",
        "prepared": "Users are on K3s. The app is created on Talos but not running",
        "quiesced": "The app was stopped on K3s. Users are down",
        "transferred": "Talos can use the data of the app, or will get it from the export. Users are down",
        "started": "The app runs on Talos, but users do not reach it there yet",
        "routed": "Users are on Talos",
        "protected": "Users are on Talos, where backups work if the app has any. K3s can take the app back",
        "committed": "The move is complete. A rollback is possible while K3s has a machine",
        "reclaimed": "`migrate finish` has ended the migration, so the app cannot be rolled back",
        "forgotten": "The app was deleted, and `migrate forget app NAME` has dropped it",
    }

    def lifecycle(self, method: str) -> Lifecycle:
        return ONE_BY_ONE

    def entry(self, plan: Plan, name: str, method: str, recorded: Mapping[str, Any], text: str) -> Entry:
        known = plan.apps.get(name)
        if known is not None:
            return replace(known, method=method)
        found = self.restore(recorded)
        paths = {host.name.partition(".")[0]: host.path for host in found.hosts} if found else {}
        return App(name, method, tuple(member.name for member in found.members) if found else (), outage=0.0, soak=0.0, http=paths)

    def discover(self, entry: Entry, context: Context, data: str) -> AppInventory | None:
        if not isinstance(entry, App):
            return None
        if entry.method == tasks.ADOPTED:
            return read_adopted(entry, context)
        if context.inventory is None:  # its move has not begun
            refuse_if_moved_or_gone(entry, context)
        return with_fences(entry.name, read_inventory(entry, context, data), context)

    def typical(self, name: str, data: str) -> AppInventory:
        members = tuple(Member(kind, name, 1, name) for kind in ("Deployment", "StatefulSet"))
        relay = Relay(name, name, {"app": name}, {"app": name}, (RelayPort(80),), has_policies=True, budgets=(name,), bridged_services=(name,))
        host, secret = Host(name, "/", name, name, name, 80, name), f"{name}/{name}"
        objects = tuple(f"{kind}/{name}/{name}" for kind in (*USUAL_KINDS, *(member.kind for member in members), host.kind))
        app = AppInventory((name,), members, (host,), (secret,), "", "", objects=objects, owned=objects, traffic=BY_RELAYS, relays=(relay,))
        app = replace(app, own_name=own_name(name), fences={"source": BY_POLICY, "target": BY_POLICY})
        if data == "none":
            return app
        volumes = (Volume(name, name, name, "", "", way=COPY) if data == "copied" else Volume(name, name, name, "", "", image=name, way=REBIND),)
        databases = (Database(name, name, name, "postgres"),)
        return replace(app, volumes=volumes, backups=(f"{name}/{name}",), shares=(f"{name}:/{name}",), databases=databases)


APPS = Apps()
