"""`helm upgrade --install | pull | template | history | uninstall`. A release is a Secret of its namespace.

Reproduces facts/platform-components#helm and facts/platform-components#custom-resource-definitions.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import TYPE_CHECKING

from portkey_migrate.lab.commands import charts
from portkey_migrate.lab.commands import command_line as options
from portkey_migrate.lab.commands.charts import Chart
from portkey_migrate.lab.commands.command_line import (
    FLAG,
    VALUE,
    Arguments,
    CommandError,
    Object,
    Result,
    apply_object,
    cluster_of,
    outcome,
)
from portkey_migrate.lab.objects.kinds import KINDS
from portkey_migrate.lab.objects.store import NotFoundError, Writer
from portkey_migrate.lab.platform import releases

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation

BY = Writer("helm")
_CONTINUES = "lab-finish"  # this lab's own option: the second part of an upgrade
_COMMON = {"kube-context": VALUE, "kubeconfig": VALUE, "namespace": VALUE, "debug": FLAG}
_OPTIONS: dict[str, dict[str, str]] = {
    "upgrade": {
        "install": FLAG, "repo": VALUE, "version": VALUE, "values": VALUE, "set": VALUE, "set-string": VALUE, "set-json": VALUE, "wait": FLAG,
        "timeout": VALUE, "create-namespace": FLAG, "take-ownership": FLAG, "dependency-update": FLAG, _CONTINUES: FLAG,
    },
    "pull": {"repo": VALUE, "version": VALUE, "destination": VALUE},
    "template": {
        "values": VALUE, "set": VALUE, "set-string": VALUE, "set-json": VALUE, "dependency-update": FLAG, "kube-version": VALUE,
        "api-versions": VALUE,
    },
    "history": {"output": VALUE, "max": VALUE},
    "version": {"short": FLAG},
    "uninstall": {"wait": FLAG, "ignore-not-found": FLAG, "timeout": VALUE},
}  # fmt: skip
_SHORT = {"n": "namespace", "i": "install", "f": "values", "o": "output"}
_PENDING = ("pending-install", "pending-upgrade", "pending-rollback")
_POLL = 2.0
VERSION = "v3.17.4+g595a05d"
#: A part of the simulation: the next upgrade is killed after it has begun.
KILLED = "helm-killed"


def changes(argv: Sequence[str]) -> bool:
    return any(word in ("upgrade", "uninstall") for word in argv[1:])


def helm(world: Simulation, argv: Sequence[str], stdin: str) -> Result:
    return outcome(world.latency("helm" if changes(argv) else "kubectl"), lambda: _run(world, list(argv), stdin), "Error: ")


def _run(world: Simulation, argv: list[str], stdin: str) -> Result:
    name, arguments = options.parse_command(argv, _OPTIONS, _COMMON, _SHORT)
    if name == "version":
        return {"stdout": f"{VERSION}\n"}
    if name == "pull":
        charts.pull(arguments, *arguments.words)
        return {}
    if name == "template":
        return {"stdout": f"---\n# Source: {charts.load(arguments, stdin, *arguments.words).name}\n"}
    command = _Command(world, cluster_of(world, arguments.get("kubeconfig"), arguments.get("kube-context")), arguments, stdin)
    if name == "upgrade":
        return command.finish_upgrade(argv) if arguments.on(_CONTINUES) else command.run_upgrade(argv)
    return command.run_history() if name == "history" else command.run_uninstall()


class _Command:
    def __init__(self, world: Simulation, cluster: str, arguments: Arguments, stdin: str) -> None:
        self.world, self.cluster, self.arguments, self.stdin = world, cluster, arguments, stdin
        self.namespace = arguments.get("namespace", "default")

    # ---- releases ----

    def _revisions(self, name: str) -> list[Object]:
        return releases.revisions(self.world.store.list(self.cluster, "Secret", self.namespace), name)

    def _latest(self, name: str) -> Object | None:
        return next(iter(self._revisions(name)[-1:]), None)

    def _set_status(self, secret: Object, status: str) -> None:
        patch = {"metadata": {"labels": {"status": status}}}
        self.world.store.patch(self.cluster, "Secret", self.namespace, secret["metadata"]["name"], patch, BY)

    # ---- upgrade ----

    def run_upgrade(self, argv: list[str]) -> Result:
        if len(self.arguments.words) != 2:  # noqa: PLR2004 (RELEASE CHART)
            raise CommandError('"helm upgrade" requires 2 arguments\n\nUsage:  helm upgrade [RELEASE] [CHART] [flags]')
        name, reference = self.arguments.words
        chart, latest = charts.load(self.arguments, self.stdin, name, reference), self._latest(name)
        if latest is None and not self.arguments.on("install"):
            raise CommandError(f'UPGRADE FAILED: "{name}" has no deployed releases')
        if latest is not None and latest["metadata"]["labels"]["status"] in _PENDING:
            raise CommandError("UPGRADE FAILED: another operation (install/upgrade/rollback) is in progress")
        self._check_namespace()
        revision = int(latest["metadata"]["labels"]["version"]) + 1 if latest else 1
        for obj in chart.definitions(from_folder=True) if latest is None else ():
            if self.world.store.get(self.cluster, obj["kind"], "", obj["metadata"]["name"]) is None:
                apply_object(self.world, self.cluster, "helm", obj)
        objects = self._owned_objects(name, chart)
        status = "pending-upgrade" if latest else "pending-install"
        secret = releases.secret(name, self.namespace, revision, status, chart, chart.objects(self.world), self.world.now)
        self.world.store.create(self.cluster, "Secret", secret, BY)
        for obj in objects:
            if error := apply_object(self.world, self.cluster, "helm", obj):
                self._set_status(secret, "failed")
                raise CommandError(f"{'UPGRADE FAILED: ' if latest else ''}{error}")
        if self.world.parts.pop(KILLED, False):
            return {"code": 137, "stderr": "Killed\n"}
        return {"takes": self.world.latency("helm"), "then": [*argv, f"--{_CONTINUES}"]}

    def finish_upgrade(self, argv: list[str]) -> Result:
        """The release is deployed when its objects exist, or with `--wait` when its Pods are ready."""
        name = self.arguments.words[0]
        latest = self._latest(name)
        if latest is None:
            raise CommandError("release: not found")
        content, revision = releases.content(latest), int(latest["metadata"]["labels"]["version"])
        objects = Chart.stored(content["chart"]).objects(self.world)
        if self.arguments.on("wait") and (unready := [one for one in objects if not self._is_ready(one)]):
            if self.world.now - content["updated"] < options.seconds(self.arguments.get("timeout", "5m")):
                return {"takes": _POLL, "then": argv}
            self._set_status(latest, "failed")
            waits_for = f"resource {unready[0]['kind']}/{self.namespace}/{unready[0]['metadata']['name']} not ready"
            raise CommandError(f"{'UPGRADE FAILED: ' if revision > 1 else ''}{waits_for}. status: InProgress\ncontext deadline exceeded")
        self._set_status(latest, "deployed")
        for old in self._revisions(name)[:-1]:
            if old["metadata"]["labels"]["status"] == "deployed":
                self._set_status(old, "superseded")
        return {"stdout": f"NAME: {name}\nNAMESPACE: {self.namespace}\nSTATUS: deployed\nREVISION: {revision}\n", "takes": 0.0}

    def _owned_objects(self, name: str, chart: Chart) -> list[Object]:
        """The objects that Helm applies, marked as its own. Raises an error for a missing definition, and for an object of somebody else."""
        for kind in chart.uses():
            if not self.world.store.serves(self.cluster, kind):
                missing = f'no matches for kind "{kind}" in version "{KINDS[kind].api_version}"\nensure CRDs are installed first'
                where = f'resource mapping not found for name: "{name}" namespace: "{self.namespace}" from ""'
                raise CommandError(f"unable to build kubernetes objects from release manifest: {where}: {missing}")
        marks, out = {"meta.helm.sh/release-name": name, "meta.helm.sh/release-namespace": self.namespace}, []
        for obj in [*chart.definitions(from_folder=False), *chart.objects(self.world)]:
            metadata, kind = obj["metadata"], obj["kind"]
            if KINDS[kind].namespaced:
                metadata = {"namespace": self.namespace, **metadata}
            live = self.world.store.get(self.cluster, kind, metadata.get("namespace", ""), metadata["name"])
            annotations = (live or {"metadata": {}})["metadata"].get("annotations", {})
            if live is not None and not self.arguments.on("take-ownership") and any(annotations.get(key) != value for key, value in marks.items()):
                raise CommandError(f'{kind} "{metadata["name"]}" exists and cannot be imported into the current release: invalid ownership metadata')
            labels = {**metadata.get("labels", {}), "app.kubernetes.io/managed-by": "Helm"}
            out.append({**obj, "metadata": {**metadata, "labels": labels, "annotations": {**metadata.get("annotations", {}), **marks}}})
        return out

    def _check_namespace(self) -> None:
        if self.world.store.get(self.cluster, "Namespace", "", self.namespace) is None:
            if not self.arguments.on("create-namespace"):
                raise CommandError(f'create: failed to create: namespaces "{self.namespace}" not found')
            apply_object(
                self.world, self.cluster, "helm", {"kind": "Namespace", "metadata": {"name": self.namespace, "labels": {"name": self.namespace}}}
            )

    def _is_ready(self, obj: Object) -> bool:
        live = self.world.store.get(self.cluster, obj["kind"], obj["metadata"].get("namespace", ""), obj["metadata"]["name"])
        status = (live or {}).get("status", {})
        if obj["kind"] == "Deployment":
            return bool(status.get("readyReplicas", 0) >= obj["spec"]["replicas"])
        if obj["kind"] == "DaemonSet":
            return bool(status) and status.get("numberReady", 0) >= status.get("desiredNumberScheduled", 0)
        if obj["kind"] == "Service" and obj["spec"].get("type") == "LoadBalancer":
            return bool(status.get("loadBalancer", {}).get("ingress"))
        return live is not None

    # ---- the other commands ----

    def run_history(self) -> Result:
        labels = [secret["metadata"]["labels"] for secret in self._revisions(self.arguments.words[0])]
        if not labels:
            raise CommandError("release: not found")
        rows = [{"revision": int(label["version"]), "status": label["status"]} for label in labels[-int(self.arguments.get("max", "256")) :]]
        return {"stdout": json.dumps(rows, separators=(",", ":")) + "\n"}

    def run_uninstall(self) -> Result:
        """Deletes the objects of a release. Definitions from the chart's folder `crds` stay."""
        name = next(iter(self.arguments.words), "")
        latest = self._latest(name)
        if latest is None:
            if self.arguments.on("ignore-not-found"):
                return {"stdout": f'release "{name}" uninstalled\n'}
            raise CommandError(f"uninstall: Release not loaded: {name}: release: not found")
        chart = Chart.stored(releases.content(latest)["chart"])
        for obj in [*chart.objects(self.world), *chart.definitions(from_folder=False), *self._revisions(name)]:
            metadata = obj["metadata"]
            try:
                namespace = metadata.get("namespace", self.namespace) if KINDS[obj["kind"]].namespaced else ""
                self.world.store.delete(self.cluster, obj["kind"], namespace, metadata["name"], BY)
            except NotFoundError:
                continue
        return {"stdout": f'release "{name}" uninstalled\n'}
