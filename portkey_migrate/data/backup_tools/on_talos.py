"""Which volumes of a moved app had a backup on K3s, and whether Talos has made one since."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.drained_pods import name_of
from portkey_migrate.core.findings import judged, report
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import AppInventory
from portkey_migrate.core.model.findings import Finding
from portkey_migrate.core.model.results import CheckResult, unknown
from portkey_migrate.core.plan.secrets import hide
from portkey_migrate.core.text import listed
from portkey_migrate.data.backup_tools.check import BackupTools, backup_is_fresh, command_lines
from portkey_migrate.data.backup_tools.coverage import BackupCommand, Coverage
from portkey_migrate.data.backup_tools.servers import nodes_behind
from portkey_migrate.data.backup_tools.tools import coverage_by_claim, tools_by_claim, unread_kinds
from portkey_migrate.data.backup_tools.volsync import coverage_by
from portkey_migrate.inspection.assignment.objects import CLAIM, ClusterObjects, ObjectMeta, read_cluster
from portkey_migrate.systems.kube.clients import KUBECTL, VELERO_CLI


class MovedVolume(NamedTuple):
    """A volume of an app that runs on Talos."""

    app: str
    claim: str  # namespace/name on K3s
    volume: str  # its PersistentVolume there
    database: str = ""  # its cluster of CloudNativePG, whose claims can have other names on Talos


def volumes_of(app: str, inventory: AppInventory) -> Iterator[MovedVolume]:
    yield from (MovedVolume(app, f"{volume.namespace}/{volume.claim}", volume.volume) for volume in inventory.volumes)
    for database in inventory.replicated:
        for claim, volume in zip(database.claims, database.volumes, strict=False):
            yield MovedVolume(app, f"{database.namespace}/{claim}", volume, database.name)


@dataclass
class BackupsOnTalos:
    context: Context

    def __post_init__(self) -> None:
        self._talos = read_cluster(self.context, "target")
        self._by_claim = coverage_by_claim(self._talos)

    def is_current(self, volume: MovedVolume) -> bool:
        return any(not self._converted_servers(coverage) for coverage in self._fresh(volume))

    def claims_on_talos(self, volume: MovedVolume) -> list[str]:
        if not volume.database:
            return [volume.claim]
        beside = self._talos.list(CLAIM, volume.claim.partition("/")[0])
        return [name_of(claim) for claim in beside if ObjectMeta(claim).labels.get("cnpg.io/cluster") == volume.database]

    def refusals(self, volumes: Collection[MovedVolume]) -> Iterator[CheckResult]:
        """One for each volume that had a backup on K3s, and has no current one on Talos."""
        for volume in volumes:
            if self.is_current(volume) or not (tool := self._tool_on_k3s(volume)):
                continue
            subject = f"app/{volume.app}"
            if unread := unread_kinds(self._talos):
                what = f"the backups of {volume.claim} are not known: Talos does not list {listed(unread)}"
                refusal = unknown(what, "apply the roles that `migrate roles` prints")
                yield judged(self.context.plan, [Finding(subject, "backup-on-talos", volume.claim)], refusal)
                continue
            if nodes := sorted({node for coverage in self._fresh(volume) for node in self._converted_servers(coverage)}):
                what = f"the backup of {volume.claim} on Talos is stored on the K3s node {listed(nodes)}, which the plan converts"
                fix = "give the backups on Talos a server outside K3s, and make a backup there"
                yield report(self.context, "backup-on-talos", [volume.claim], what, fix, subject=subject)
                continue
            problems = dict.fromkeys(hide(coverage.problem) for coverage in self._coverages(volume) if coverage.problem)
            what = f"{volume.claim} had a backup by {tool} on K3s, and has no current one on Talos"
            what += f" ({listed([*problems])})" if problems else ""
            yield report(self.context, "backup-on-talos", [volume.claim], what, self._remedy(volume, tool), subject=subject)

    def _fresh(self, volume: MovedVolume) -> Iterator[Coverage]:
        return (coverage for coverage in self._coverages(volume) if coverage.is_fresh(self.context.now(), self.context.plan.timezone))

    def _converted_servers(self, coverage: Coverage) -> frozenset[str]:
        """The K3s nodes that store a backup, and are still to be converted. A Service on K3s is no evidence, because its app can have moved."""
        if not coverage.servers or self.context.node is None:
            return frozenset()
        nodes = ClusterObjects.from_manifests({"apiVersion": "v1", "kind": "Node", **node} for node in self.context.list("source", "Node"))
        return nodes_behind(coverage.servers, nodes) & self.context.plan.k3s_machines

    def _coverages(self, volume: MovedVolume) -> Sequence[Coverage]:
        return [*self._by_claim.get(claim, ()) for claim in self.claims_on_talos(volume)]

    def _tool_on_k3s(self, volume: MovedVolume) -> str:
        """The move has recorded it, because K3s can be gone by now, and its backups expire. Earlier releases have recorded only VolSync."""
        migration = self.context.migration
        subject = f"app/{volume.app}"
        recorded = BackupTools.of(migration.passed_entry_check(subject, backup_is_fresh.id)) or BackupTools({})
        if tool := recorded.backed_up.get(volume.claim) or self._still_on_k3s.get(volume.claim):
            return tool
        inventory = migration.recorded(subject)
        names = inventory.backups if isinstance(inventory, AppInventory) else ()
        copies = (coverage_by(source) for source in self._talos.list("ReplicationSource") if name_of(source) in names)
        return next((coverage.tool for coverage in copies if coverage.claim == volume.claim), "")

    @cached_property
    def _still_on_k3s(self) -> Mapping[str, str]:
        return tools_by_claim(coverage_by_claim(read_cluster(self.context, "source"))) if "source" in self.context.sides else {}

    def _remedy(self, volume: MovedVolume, tool: str) -> list[Fix]:
        context = self.context
        namespace = volume.claim.partition("/")[0]
        if command := next((coverage.command for coverage in self._coverages(volume) if coverage.command), None):
            return [Fix("make a backup on Talos, and wait for it to finish:"), *command_lines(context, "target", command)]
        if tool == "VolSync":
            status = KUBECTL.line(context, "target", namespace, "get", "replicationsource", "-o", "yaml")
            return [Fix("Talos needs a ReplicationSource for it that has synced on its schedule. See the status:", status)]
        if tool == "Longhorn":
            return [Fix("in the Longhorn UI on Talos, create a backup of its volume, and give the volume a RecurringJob for the next ones")]
        name = f"{namespace}-{context.now():%Y%m%d-%H%M%S}"
        arguments = ["backup", "create", name, "--wait", f"--include-namespaces={namespace}", "--default-volumes-to-fs-backup"]
        locations = self._talos.list("BackupStorageLocation.velero.io")
        command = BackupCommand(VELERO_CLI, ObjectMeta(locations[0]).namespace if locations else "velero", arguments)
        first = "apply your Schedules to Talos" if locations else "install Velero with its node agent on Talos, apply your Schedules"
        return [Fix(f"{first}, and make a first backup:"), *command_lines(context, "target", command)]
