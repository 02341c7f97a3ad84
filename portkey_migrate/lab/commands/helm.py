"""`helm upgrade --install | pull | template | status | history | list | uninstall`. A release is a Secret of its namespace.

Reproduces facts/platform-components#helm and facts/platform-components#custom-resource-definitions.
"""

import json
from collections.abc import Sequence
from dataclasses import asdict
from datetime import UTC, datetime

from portkey_migrate.lab.calls import Result
from portkey_migrate.lab.commands import charts
from portkey_migrate.lab.commands import command_line as options
from portkey_migrate.lab.commands.charts import Chart, HelmError
from portkey_migrate.lab.commands.command_line import FLAG, VALUE, Api, Arguments, NoContextError, UnreachableError, UsageError, cluster_of
from portkey_migrate.lab.objects.kinds import KINDS
from portkey_migrate.lab.objects.store import NotFoundError, Object, Writer
from portkey_migrate.lab.platform import releases
from portkey_migrate.lab.world import Simulation

BY = Writer("helm")
_COMMON = {"kube-context": VALUE, "kubeconfig": VALUE, "namespace": VALUE, "debug": FLAG}
_OPTIONS: dict[str, dict[str, str]] = {
    "upgrade": {
        "install": FLAG, "repo": VALUE, "version": VALUE, "values": VALUE, "set": VALUE, "set-string": VALUE, "set-json": VALUE, "wait": FLAG,
        "timeout": VALUE, "create-namespace": FLAG, "atomic": FLAG, "take-ownership": FLAG, "dependency-update": FLAG, "dry-run": FLAG,
        "reset-values": FLAG, "reuse-values": FLAG, "skip-crds": FLAG, "skip-schema-validation": FLAG, "output": VALUE,
    },
    "pull": {"repo": VALUE, "version": VALUE, "destination": VALUE},
    "template": {
        "values": VALUE, "set": VALUE, "set-string": VALUE, "set-json": VALUE, "dependency-update": FLAG, "kube-version": VALUE,
        "api-versions": VALUE, "include-crds": FLAG, "skip-schema-validation": FLAG,
    },
    "history": {"output": VALUE, "max": VALUE},
    "status": {"output": VALUE},
    "version": {"short": FLAG},
    "list": {"output": VALUE, "all": FLAG, "all-namespaces": FLAG, "pending": FLAG, "filter": VALUE},
    "uninstall": {"wait": FLAG, "ignore-not-found": FLAG, "timeout": VALUE},
}  # fmt: skip
_SHORT = {"n": "namespace", "i": "install", "f": "values", "o": "output", "a": "all", "A": "all-namespaces"}
_PENDING = ("pending-install", "pending-upgrade", "pending-rollback")
_CONTINUES = "--lab-finish"  # this lab's own option: the second part of an upgrade
_POLL = 2.0
VERSION = "v3.17.4+g595a05d"


def changes(world: Simulation, argv: Sequence[str]) -> bool:
    return any(word in ("upgrade", "uninstall") for word in argv[1:]) and "--dry-run" not in argv


def helm(world: Simulation, argv: Sequence[str], stdin: str) -> Result:
    takes = world.latency("helm" if changes(world, argv) else "kubectl")
    words = [word for word in argv[1:] if word != _CONTINUES]
    try:
        name, arguments = _parse(words)
        if name == "version":
            return {"code": 0, "stdout": f"{VERSION}\n", "stderr": "", "takes": takes}
        if name in ("pull", "template"):
            return {"code": 0, "stdout": _without_cluster(name, arguments, stdin), "stderr": "", "takes": takes}
        command = _Command(world, _cluster(world, arguments), arguments, list(argv), stdin)
        if _CONTINUES in argv:
            return {"code": 0, "stderr": "", "takes": 0.0, **command.finish_upgrade()}
        return {"code": 0, "stderr": "", "takes": takes, **getattr(command, f"run_{name}")()}
    except (HelmError, UsageError) as error:
        return {"code": 1, "stdout": "", "stderr": f"Error: {error}\n", "takes": takes}


def _parse(words: list[str]) -> tuple[str, Arguments]:
    """The command and its arguments. Options may stand before it."""
    every = {name: kind for group in _OPTIONS.values() for name, kind in group.items()} | _COMMON
    name = next(iter(options.parse(words, every, _SHORT).words), "")
    name = {"ls": "list", "delete": "uninstall"}.get(name, name)
    if name not in _OPTIONS:
        raise HelmError(f'unknown command "{name}" for "helm"')
    arguments = options.parse(words, _COMMON | _OPTIONS[name], _SHORT)
    arguments.words = arguments.words[1:]
    return name, arguments


def _without_cluster(name: str, arguments: Arguments, stdin: str) -> str:
    if name == "pull":
        charts.pull(arguments, *arguments.words)
        return ""
    return f"---\n# Source: {charts.load(arguments, stdin, *arguments.words).name}\n"


def _cluster(world: Simulation, arguments: Arguments) -> str:
    try:
        return cluster_of(world, arguments.get("kubeconfig"), arguments.get("kube-context"))
    except NoContextError as error:
        raise HelmError(f'Kubernetes cluster unreachable: context "{error}" does not exist') from None
    except UnreachableError as error:
        raise HelmError(f'Kubernetes cluster unreachable: Get "https://{error}/version": dial tcp {error}: connect: connection refused') from None


class _Command:
    def __init__(self, world: Simulation, cluster: str, arguments: Arguments, argv: list[str], stdin: str) -> None:
        self.world, self.cluster, self.arguments, self.argv, self.stdin = world, cluster, arguments, argv, stdin
        self.namespace = arguments.get("namespace", "default")

    # ---- releases ----

    def _revisions(self, namespace: str, name: str = "") -> list[Object]:
        """The Secrets of the releases in a namespace, oldest first."""
        return releases.revisions(self.world.store.list(self.cluster, "Secret", namespace), name)

    def _latest(self, name: str) -> Object | None:
        return next(iter(self._revisions(self.namespace, name)[-1:]), None)

    def _save(self, name: str, chart: Chart, revision: int, status: str) -> None:
        secret = releases.secret(name, self.namespace, revision, status, asdict(chart), chart.objects(self.world), self.world.now)
        try:
            self.world.store.patch(self.cluster, "Secret", self.namespace, secret["metadata"]["name"], secret, BY)
        except NotFoundError:
            self.world.store.create(self.cluster, "Secret", secret, BY)

    def _set_status(self, secret: Object, status: str) -> None:
        patch = {"metadata": {"labels": {"status": status}}}
        self.world.store.patch(self.cluster, "Secret", self.namespace, secret["metadata"]["name"], patch, BY)

    # ---- upgrade ----

    def run_upgrade(self) -> Result:
        if len(self.arguments.words) != 2:  # noqa: PLR2004 (RELEASE CHART)
            raise HelmError('"helm upgrade" requires 2 arguments\n\nUsage:  helm upgrade [RELEASE] [CHART] [flags]')
        name, reference = self.arguments.words
        chart, latest = charts.load(self.arguments, self.stdin, name, reference), self._latest(name)
        if latest is None and not self.arguments.on("install"):
            raise HelmError(f'UPGRADE FAILED: "{name}" has no deployed releases')
        if latest is not None and latest["metadata"]["labels"]["status"] in _PENDING:
            raise HelmError("UPGRADE FAILED: another operation (install/upgrade/rollback) is in progress")
        if self.arguments.on("dry-run"):
            return {"stdout": f"NAME: {name}\nNAMESPACE: {self.namespace}\nSTATUS: pending-install\n"}
        self._check_namespace()
        api, revision = Api(self.world, self.cluster, "helm"), int(latest["metadata"]["labels"]["version"]) + 1 if latest else 1
        for obj in chart.definitions(from_folder=True) if latest is None and not self.arguments.on("skip-crds") else ():
            if self.world.store.get(self.cluster, obj["kind"], "", obj["metadata"]["name"]) is None:
                api.apply(obj)
        objects = self._owned_objects(name, chart)
        self._save(name, chart, revision, "pending-upgrade" if latest else "pending-install")
        for obj in objects:
            _, error = api.apply(obj)
            if error:
                self._save(name, chart, revision, "failed")
                raise HelmError(f"{'UPGRADE FAILED: ' if latest else ''}{error.partition(': ')[2]}")
        if self.world.environment.helm_is_killed:
            self.world.environment.helm_is_killed = False
            return {"code": 137, "stdout": "", "stderr": "Killed\n"}
        return {"stdout": "", "takes": self.world.latency("helm"), "then": [*self.argv, _CONTINUES]}

    def finish_upgrade(self) -> Result:
        """The release is deployed when its objects exist, or with `--wait` when its Pods are ready."""
        name = self.arguments.words[0]
        latest = self._latest(name)
        if latest is None:
            raise HelmError("release: not found")
        content, revision = releases.content(latest), int(latest["metadata"]["labels"]["version"])
        objects = Chart.stored(content["chart"]).objects(self.world)
        if (self.arguments.on("wait") or self.arguments.on("atomic")) and (unready := [one for one in objects if not self._is_ready(one)]):
            if self.world.now - content["updated"] < options.seconds(self.arguments.get("timeout", "5m")):
                return {"stdout": "", "takes": _POLL, "then": self.argv}
            self._set_status(latest, "failed")
            waits_for = f"resource {unready[0]['kind']}/{self.namespace}/{unready[0]['metadata']['name']} not ready"
            raise HelmError(f"{'UPGRADE FAILED: ' if revision > 1 else ''}{waits_for}. status: InProgress\ncontext deadline exceeded")
        self._set_status(latest, "deployed")
        for old in self._revisions(self.namespace, name)[:-1]:
            if old["metadata"]["labels"]["status"] == "deployed":
                self._set_status(old, "superseded")
        installed = f'Release "{name}" does not exist. Installing it now.\n'
        first = installed if revision == 1 else f'Release "{name}" has been upgraded. Happy Helming!\n'
        return {"stdout": first + self._summary(self._latest(name) or latest)}

    def _owned_objects(self, name: str, chart: Chart) -> list[Object]:
        """The objects that Helm applies, marked as its own. Raises an error for a missing definition, and for an object of somebody else."""
        for kind in chart.uses():
            if not self.world.store.serves(self.cluster, kind):
                missing = f'no matches for kind "{kind}" in version "{KINDS[kind].api_version}"\nensure CRDs are installed first'
                where = f'resource mapping not found for name: "{name}" namespace: "{self.namespace}" from ""'
                raise HelmError(f"unable to build kubernetes objects from release manifest: {where}: {missing}")
        marks, out = {"meta.helm.sh/release-name": name, "meta.helm.sh/release-namespace": self.namespace}, []
        for obj in [*chart.definitions(from_folder=False), *chart.objects(self.world)]:
            metadata, kind = obj["metadata"], obj["kind"]
            if KINDS[kind].namespaced:
                metadata = {"namespace": self.namespace, **metadata}
            live = self.world.store.get(self.cluster, kind, metadata.get("namespace", ""), metadata["name"])
            annotations = (live or {"metadata": {}})["metadata"].get("annotations", {})
            if live is not None and not self.arguments.on("take-ownership") and any(annotations.get(key) != value for key, value in marks.items()):
                raise HelmError(_not_owned(kind, metadata, marks))
            labels = {**metadata.get("labels", {}), "app.kubernetes.io/managed-by": "Helm"}
            out.append({**obj, "metadata": {**metadata, "labels": labels, "annotations": {**metadata.get("annotations", {}), **marks}}})
        return out

    def _check_namespace(self) -> None:
        if self.world.store.get(self.cluster, "Namespace", "", self.namespace) is None:
            if not self.arguments.on("create-namespace"):
                raise HelmError(f'create: failed to create: namespaces "{self.namespace}" not found')
            Api(self.world, self.cluster, "helm").apply(
                {"kind": "Namespace", "metadata": {"name": self.namespace, "labels": {"name": self.namespace}}}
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

    def _summary(self, secret: Object) -> str:
        labels, content = secret["metadata"]["labels"], releases.content(secret)
        time = datetime.fromtimestamp(content["updated"], UTC).strftime("%a %b %e %H:%M:%S %Y")
        lines = (f"NAME: {labels['name']}", f"LAST DEPLOYED: {time}", f"NAMESPACE: {secret['metadata']['namespace']}", f"STATUS: {labels['status']}")
        return "\n".join((*lines, f"REVISION: {labels['version']}", "TEST SUITE: None", ""))

    def run_status(self) -> Result:
        latest = self._latest(next(iter(self.arguments.words), ""))
        if latest is None:
            raise HelmError("release: not found")
        if self.arguments.get("output") == "json":
            labels = latest["metadata"]["labels"]
            info = {"status": labels["status"], "description": ""}
            text = json.dumps({"name": labels["name"], "info": info, "version": int(labels["version"]), "namespace": self.namespace})
            return {"stdout": text + "\n"}
        return {"stdout": self._summary(latest)}

    def run_history(self) -> Result:
        labels = [secret["metadata"]["labels"] for secret in self._revisions(self.namespace, self.arguments.words[0])]
        if not labels:
            raise HelmError("release: not found")
        rows = [{"revision": int(label["version"]), "status": label["status"]} for label in labels[-int(self.arguments.get("max", "256")) :]]
        return {"stdout": json.dumps(rows, separators=(",", ":")) + "\n"}

    def run_list(self) -> Result:
        newest = {(one["metadata"]["namespace"], one["metadata"]["labels"]["name"]): one for one in self._revisions(
            "" if self.arguments.on("all-namespaces") else self.namespace)}  # fmt: skip
        shown = ("deployed", "failed") if not self.arguments.on("pending") else _PENDING
        rows = []
        for (namespace, name), secret in sorted(newest.items(), key=lambda one: one[0][::-1]):
            content, labels = releases.content(secret), secret["metadata"]["labels"]
            if labels["status"] in shown or self.arguments.on("all"):
                time, chart = datetime.fromtimestamp(content["updated"], UTC), content["chart"]
                rows.append({
                    "name": name, "namespace": namespace, "revision": labels["version"], "updated": f"{time:%Y-%m-%d %H:%M:%S.%f} +0000 UTC",
                    "status": labels["status"], "chart": f"{chart['name']}-{chart['version']}", "app_version": chart["version"].lstrip("v"),
                })  # fmt: skip
        if self.arguments.get("output") == "json":
            return {"stdout": json.dumps(rows, separators=(",", ":")) + "\n"}
        head = ["NAME", "NAMESPACE", "REVISION", "UPDATED", "STATUS", "CHART", "APP VERSION"]
        return {"stdout": options.table([head, *(list(row.values()) for row in rows)])}

    def run_uninstall(self) -> Result:
        """Deletes the objects of a release. Definitions from the chart's folder `crds` stay."""
        name = next(iter(self.arguments.words), "")
        latest = self._latest(name)
        if latest is None:
            if self.arguments.on("ignore-not-found"):
                return {"stdout": f'release "{name}" uninstalled\n'}
            raise HelmError(f"uninstall: Release not loaded: {name}: release: not found")
        chart = Chart.stored(releases.content(latest)["chart"])
        for obj in [*chart.objects(self.world), *chart.definitions(from_folder=False), *self._revisions(self.namespace, name)]:
            metadata = obj["metadata"]
            try:
                namespace = metadata.get("namespace", self.namespace) if KINDS[obj["kind"]].namespaced else ""
                self.world.store.delete(self.cluster, obj["kind"], namespace, metadata["name"], BY)
            except NotFoundError:
                continue
        return {"stdout": f'release "{name}" uninstalled\n'}


def _not_owned(kind: str, metadata: Object, marks: dict[str, str]) -> str:
    label = 'label validation error: missing key "app.kubernetes.io/managed-by": must be set to "Helm"'
    missing = "; ".join(f'annotation validation error: missing key "{key}": must be set to "{value}"' for key, value in marks.items())
    where = f'{kind} "{metadata["name"]}" in namespace "{metadata.get("namespace", "")}" exists and cannot be imported into the current release'
    return f"Unable to continue with install: {where}: invalid ownership metadata; {label}; {missing}"
