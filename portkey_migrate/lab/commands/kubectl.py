"""`kubectl apply | get | wait | rollout status | exec`, as far as plans use them.

Reproduces facts/platform-components#kubectl.
"""

from __future__ import annotations

import json
import re
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from portkey_migrate.lab.commands import charts, in_containers
from portkey_migrate.lab.commands import command_line as options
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
from portkey_migrate.lab.environment import environment_of
from portkey_migrate.lab.objects.kinds import KINDS, Kind

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation

_COMMON = {"context": VALUE, "kubeconfig": VALUE, "namespace": VALUE, "request-timeout": VALUE}
_OPTIONS: dict[str, dict[str, str]] = {
    "apply": {"filename": VALUE, "kustomize": VALUE, "server-side": FLAG, "force-conflicts": FLAG},
    "get": {},
    "wait": {"for": VALUE, "timeout": VALUE, "all": FLAG},
    "rollout status": {"timeout": VALUE},
    "version": {"client": FLAG, "output": VALUE},
    "exec": {"container": VALUE, "stdin": FLAG},
}
_SHORT = {"n": "namespace", "f": "filename", "c": "container", "k": "kustomize"}
VERSION = "v1.34.2"  # one minor version from both clusters
_POLL = 1.0  # seconds between two looks of a command that waits


def changes(argv: Sequence[str]) -> bool:
    try:
        return options.parse_command(argv, _OPTIONS, _COMMON, _SHORT)[0] == "apply"
    except CommandError:
        return False


def kubectl(world: Simulation, argv: Sequence[str], stdin: str) -> Result:
    def run() -> Result:
        name, arguments = options.parse_command(argv, _OPTIONS, _COMMON, _SHORT)
        if name == "version":
            return {"stdout": json.dumps({"clientVersion": {"gitVersion": VERSION}})}
        cluster = cluster_of(world, arguments.get("kubeconfig"), arguments.get("context"))
        return dict(getattr(_Command(world, cluster, arguments, list(argv), stdin), name.replace(" ", "_"))())

    return outcome(world.latency("kubectl"), run)


class _Command:
    """One run of `kubectl`. A method for each command returns what differs from a success without output."""

    def __init__(self, world: Simulation, cluster: str, arguments: Arguments, argv: list[str], stdin: str) -> None:
        self.world, self.cluster, self.arguments, self.argv, self.stdin = world, cluster, arguments, argv, stdin
        self.namespace = arguments.get("namespace", "default")

    # ---- apply ----

    def apply(self) -> Result:
        files = [*self.arguments.all("filename"), *self.arguments.all("kustomize")]
        if not files:
            raise CommandError("error: must specify one of -f and -k")
        results = [(obj, self._apply(file, obj)) for file in files for obj in self._documents(file)]
        errors = "".join(f"{error}\n" for _, error in results if error)
        return {"code": int(bool(errors)), "stdout": "".join(f"{_name_of(obj)} applied\n" for obj, error in results if not error), "stderr": errors}

    def _documents(self, file: str) -> list[Object]:
        found = charts.published_manifests(self.world, file) if file.startswith(("https://", "http://")) else options.documents(file, self.stdin)
        if found is None:
            raise CommandError(f'error: unable to read URL "{file}", server reported 404 Not Found, status code=404')
        return found

    def _apply(self, file: str, obj: Object) -> str:
        """Returns the error, if there is one."""
        metadata = dict(obj.get("metadata") or {})
        kind = KINDS.get(obj.get("kind", ""))
        if kind is None or not self.world.store.serves(self.cluster, kind.kind) or obj.get("apiVersion", kind.api_version) != kind.api_version:
            where = f'resource mapping not found for name: "{metadata.get("name", "")}" namespace: "{metadata.get("namespace", "")}" from "{file}"'
            missing = f'no matches for kind "{obj.get("kind", "")}" in version "{obj.get("apiVersion", "")}"'
            return f"error: {where}: {missing}\nensure CRDs are installed first"
        if kind.namespaced:
            metadata.setdefault("namespace", self.namespace)
        for field in ("resourceVersion", "uid"):  # of an object that was read from another cluster
            metadata.pop(field, None)
        error = apply_object(self.world, self.cluster, "kubectl", {**obj, "metadata": metadata})
        return error and f'Error from server: error when creating "{file}": {error}'

    # ---- get ----

    def _kind(self, resource: str) -> Kind:
        kind = next((one for one in KINDS.values() if resource.lower() in (one.resource, one.singular, one.qualified, *one.short)), None)
        if kind is None or not self.world.store.serves(self.cluster, kind.kind):
            raise CommandError(f'error: the server doesn\'t have a resource type "{resource}"')
        return kind

    def _selected(self) -> list[Object]:
        """The objects that the words select: a kind and any number of names, or names with their kinds, such as `node/metal2`."""
        first, *rest = self.arguments.words or [""]
        if "/" in first:
            return [self._named(*word.partition("/")[::2]) for word in (first, *rest)]
        kind = self._kind(first)
        return [self._named(first, name) for name in rest] or self.world.store.list(self.cluster, kind.kind, self._namespace_of(kind))

    def _named(self, resource: str, name: str) -> Object:
        kind = self._kind(resource)
        found = self.world.store.get(self.cluster, kind.kind, self._namespace_of(kind), name)
        if found is None:
            raise CommandError(f'Error from server (NotFound): {kind.qualified} "{name}" not found')
        return found

    def _namespace_of(self, kind: Kind) -> str:
        return self.namespace if kind.namespaced else ""

    def get(self) -> Result:
        """A plan reads only the exit status."""
        return {"stdout": "".join(f"{_name_of(obj)}\n" for obj in self._selected())}

    # ---- commands that wait ----

    def wait(self) -> Result:
        objects = self._selected()
        if not objects:
            raise CommandError("error: no matching resources found")
        unmet = [_name_of(obj) for obj in objects if not _is_met(obj, self.arguments.get("for"))]
        if not unmet:
            return {"stdout": "".join(f"{_name_of(one)} condition met\n" for one in objects)}
        return self._again(f"error: timed out waiting for the condition on {unmet[0]}")

    def _again(self, timed_out: str) -> Result:
        """Looks again after a second, until the time-out."""
        default = "0s" if self.argv[1:2] == ["rollout"] else "30s"
        left = options.seconds(self.arguments.get("timeout", default)) or 1e9
        if left <= _POLL:
            raise CommandError(timed_out)
        argv = [word for n, word in enumerate(self.argv) if not word.startswith("--timeout") and self.argv[n - 1] != "--timeout"]
        return {"stdout": "", "takes": _POLL, "then": [*argv, f"--timeout={left - _POLL:.3f}s"]}

    def rollout_status(self) -> Result:
        objects = self._selected()
        if not objects:
            raise CommandError("error: no matching resources found")
        status, name = objects[0].get("status", {}), objects[0]["metadata"]["name"]
        noun = {"DaemonSet": "daemon set", "StatefulSet": "statefulset"}.get(objects[0]["kind"], "deployment")
        if objects[0]["kind"] == "DaemonSet":
            ready, wanted = status.get("numberAvailable", 0), status.get("desiredNumberScheduled", 0)
        else:
            ready, wanted = status.get("readyReplicas", 0), objects[0]["spec"].get("replicas", 1)
        if status.get("observedGeneration") == objects[0]["metadata"]["generation"] and ready >= wanted:
            return {"stdout": f'{noun} "{name}" successfully rolled out\n'}
        return self._again("error: timed out waiting for the condition")

    def exec(self) -> Result:
        """Reads a file, or runs a program of a database server."""
        pod, *command = self.arguments.words or [""]
        found = self._named("pod", pod)
        containers = {one["name"]: one for one in found["spec"]["containers"]}
        name = self.arguments.get("container", next(iter(containers)))
        if name not in containers:
            raise CommandError(f"Error from server (BadRequest): container {name} is not valid for pod {found['metadata']['name']}")
        if found["status"].get("phase") != "Running" or not environment_of(self.world).runs_containers(self.cluster, found["spec"]["nodeName"]):
            raise CommandError(f'error: Internal error occurred: unable to upgrade connection: container not found ("{name}")')
        return in_containers.run(self.world, self.cluster, found, containers[name], command)


def _name_of(obj: Object) -> str:
    return f"{obj['kind'].lower()}/{obj['metadata']['name']}"


def _is_met(obj: Object, wanted: str) -> bool:
    form, _, rest = wanted.partition("=")
    if form == "condition":
        name, _, value = rest.partition("=")
        conditions = obj.get("status", {}).get("conditions", ())
        return any(one["type"].lower() == name.lower() and one["status"].lower() == (value or "true").lower() for one in conditions)
    if path := re.fullmatch(r"jsonpath=\{\.(.+)\}=(.*)", wanted):
        found: Any = obj
        for key in re.split(r"(?<!\\)\.", path[1]):
            found = found.get(key.replace("\\.", ".")) if isinstance(found, dict) else None
        return path[2] == (found if isinstance(found, str) else json.dumps(found))
    raise CommandError(f'error: unrecognized condition: "{wanted}"')
