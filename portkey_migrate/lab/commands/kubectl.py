"""`kubectl apply | get | wait | rollout status | exec`, as far as plans use them.

Reproduces facts/platform-components#kubectl.
"""

import json
import re
from collections.abc import Iterator, Sequence
from typing import Any

import yaml

from portkey_migrate.lab.api.selectors import Selection
from portkey_migrate.lab.calls import Result
from portkey_migrate.lab.commands import charts, in_containers
from portkey_migrate.lab.commands import command_line as options
from portkey_migrate.lab.commands.command_line import FLAG, VALUE, Api, Arguments, NoContextError, UnreachableError, UsageError, cluster_of
from portkey_migrate.lab.controllers.controller import is_ready
from portkey_migrate.lab.objects.kinds import KINDS, Kind
from portkey_migrate.lab.objects.store import Object
from portkey_migrate.lab.world import Simulation

_COMMON = {"context": VALUE, "kubeconfig": VALUE, "namespace": VALUE, "request-timeout": VALUE}
_SELECT = {"selector": VALUE, "all-namespaces": FLAG, "field-selector": VALUE}
_OPTIONS: dict[str, dict[str, str]] = {
    "apply": {
        "filename": VALUE,
        "kustomize": VALUE,
        "server-side": FLAG,
        "force-conflicts": FLAG,
        "field-manager": VALUE,
        "recursive": FLAG,
        "dry-run": VALUE,
        "wait": FLAG,
    },
    "get": {**_SELECT, "output": VALUE, "ignore-not-found": FLAG, "no-headers": FLAG},
    "wait": {**_SELECT, "for": VALUE, "timeout": VALUE, "all": FLAG},
    "rollout status": {"timeout": VALUE, "watch": FLAG},
    "version": {"client": FLAG, "output": VALUE},
    "exec": {"container": VALUE, "stdin": FLAG, "quiet": FLAG},
}
_ALL_OPTIONS = {name: kind for group in _OPTIONS.values() for name, kind in group.items()} | _COMMON
_SHORT = {
    "n": "namespace",
    "f": "filename",
    "l": "selector",
    "A": "all-namespaces",
    "o": "output",
    "R": "recursive",
    "w": "watch",
    "c": "container",
    "k": "kustomize",
    "i": "stdin",
    "q": "quiet",
}
VERSION = "v1.34.2"  # one minor version from both clusters
_POLL = 1.0  # seconds between two looks of a command that waits


class KubectlError(Exception):
    """The text on stderr. The exit status is 1."""


def changes(world: Simulation, argv: Sequence[str]) -> bool:
    try:
        arguments = options.parse(argv[1:], _ALL_OPTIONS, _SHORT)
    except UsageError:
        return False
    return arguments.words[:1] == ["apply"] and not arguments.get("dry-run")


def kubectl(world: Simulation, argv: Sequence[str], stdin: str) -> Result:
    takes = world.latency("kubectl")
    try:
        name, arguments = _parse(argv)
        if name == "version" and arguments.on("client") and arguments.get("output") == "json":
            return {"code": 0, "stdout": json.dumps({"clientVersion": {"gitVersion": VERSION}}), "stderr": "", "takes": takes}
        cluster = cluster_of(world, arguments.get("kubeconfig"), arguments.get("context"))
        command = _Command(world, Api(world, cluster, "kubectl"), arguments, list(argv), stdin)
        return {"code": 0, "stderr": "", "takes": takes, **getattr(command, name.replace(" ", "_"))()}
    except KubectlError as error:
        message = str(error)
    except UsageError as error:
        message = f"error: {error}\nSee 'kubectl --help' for usage."
    except NoContextError as error:
        message = f'error: context "{error}" does not exist'
    except UnreachableError as error:
        message = f"The connection to the server {error} was refused - did you specify the right host or port?"
    return {"code": 1, "stdout": "", "stderr": f"{message}\n", "takes": takes}


def _parse(argv: Sequence[str]) -> tuple[str, Arguments]:
    """The command and its arguments. Options may stand before it."""
    words = options.parse(argv[1:], _ALL_OPTIONS, _SHORT).words
    name = " ".join(words[:2]) if words[:1] == ["rollout"] else "".join(words[:1])
    if name not in _OPTIONS:
        raise UsageError(f'unknown command "{name}" for "kubectl"')
    arguments = options.parse(argv[1:], _COMMON | _OPTIONS[name], _SHORT)
    arguments.words = arguments.words[len(name.split()) :]
    return name, arguments


class _Command:
    """One run of `kubectl`. A method for each command returns what differs from a success without output."""

    def __init__(self, world: Simulation, api: Api, arguments: Arguments, argv: list[str], stdin: str) -> None:
        self.world, self.api, self.arguments, self.argv, self.stdin = world, api, arguments, argv, stdin
        self.namespace = arguments.get("namespace", "default")

    # ---- apply ----

    def apply(self) -> Result:
        files = [*self.arguments.all("filename"), *self.arguments.all("kustomize")]
        if not files:
            raise KubectlError("error: must specify one of -f and -k")
        server_side = self.arguments.on("server-side")
        lines: list[str] = []
        errors: list[str] = []
        for file in files:
            for obj in self._documents(file):
                text, error = self._apply(file, obj, server_side=server_side)
                (errors if error else lines).append(error or text)
        return {"code": int(bool(errors)), "stdout": "".join(f"{one}\n" for one in lines), "stderr": "".join(f"{one}\n" for one in errors)}

    def _documents(self, file: str) -> Iterator[Object]:
        if file.startswith(("https://", "http://")):
            found = charts.published_manifests(self.world, file, self.namespace)
            if found is None:
                raise KubectlError(f'error: unable to read URL "{file}", server reported 404 Not Found, status code=404')
            yield from found
            return
        try:
            documents = list(yaml.safe_load_all(options.read(file, self.stdin)))
        except OSError:
            raise KubectlError(f'error: the path "{file}" does not exist') from None
        except yaml.YAMLError as error:
            raise KubectlError(f"error: error parsing {file}: error converting YAML to JSON: {str(error).splitlines()[0]}") from None
        for one in filter(None, documents):
            yield from one.get("items", [one]) if str(one.get("kind", "")).endswith("List") else [one]

    def _apply(self, file: str, obj: Object, *, server_side: bool) -> tuple[str, str]:
        metadata = dict(obj.get("metadata") or {})
        kind = KINDS.get(obj.get("kind", ""))
        if kind is None or not self.world.store.serves(self.api.cluster, kind.kind) or obj.get("apiVersion", kind.api_version) != kind.api_version:
            where = f'resource mapping not found for name: "{metadata.get("name", "")}" namespace: "{metadata.get("namespace", "")}" from "{file}"'
            missing = f'no matches for kind "{obj.get("kind", "")}" in version "{obj.get("apiVersion", "")}"'
            return "", f"error: {where}: {missing}\nensure CRDs are installed first"
        if kind.namespaced:
            metadata.setdefault("namespace", self.namespace)
        for field in ("resourceVersion", "uid", "creationTimestamp", "managedFields", "ownerReferences", "generation"):
            metadata.pop(field, None)
        name = _name_of(obj)
        if (dry_run := self.arguments.get("dry-run")) in ("client", "server"):
            return f"{name} {'serverside-applied' if server_side else 'created'} ({dry_run} dry run)", ""
        done, error = self.api.apply({**obj, "metadata": metadata})
        if error:
            return "", f'Error from server {error.partition(": ")[0]}: error when creating "{file}": {error.partition(": ")[2]}'
        return f"{name} {'serverside-applied' if server_side else done}", ""

    # ---- get ----

    def _kind(self, resource: str) -> Kind:
        kind = next((one for one in KINDS.values() if resource.lower() in (one.resource, one.singular, one.qualified, *one.short)), None)
        if kind is None or not self.world.store.serves(self.api.cluster, kind.kind):
            raise KubectlError(f'error: the server doesn\'t have a resource type "{resource}"')
        return kind

    def _selected(self, words: Sequence[str]) -> tuple[list[Object], list[str]]:
        """The objects that are selected, and those that do not exist, such as `nodes "metal9"`.

        `words`: a kind and names, or names with their kinds: `node/metal2`.
        """
        if not words:
            raise KubectlError("error: Required resource not specified.")
        if "/" in words[0]:
            wanted = [(self._kind(word.partition("/")[0]), [word.partition("/")[2]]) for word in words]
        else:
            wanted = [(self._kind(resource), list(words[1:])) for resource in words[0].split(",")]
        objects, missing = [], []
        for kind, names in wanted:
            found = self._list(kind)
            by_name = {one["metadata"]["name"]: one for one in found}
            objects += [by_name[name] for name in names if name in by_name] if names else found
            missing += [f'{kind.qualified} "{name}"' for name in names if name not in by_name]
        return objects, missing

    def _list(self, kind: Kind) -> list[Object]:
        namespace = "" if self.arguments.on("all-namespaces") or not kind.namespaced else self.namespace
        selection = Selection(kind, self.arguments.get("selector"), self.arguments.get("field-selector"))
        return list(filter(selection, self.world.store.list(self.api.cluster, kind.kind, namespace)))

    def get(self) -> Result:
        objects, missing = self._selected(self.arguments.words)
        errors = "".join(f"Error from server (NotFound): {one} not found\n" for one in missing)
        one_named = len(self.arguments.words) > 1 or "/" in self.arguments.words[0]
        form, _, template = self.arguments.get("output").partition("=")
        document = objects[0] if one_named and len(objects) == 1 else {"apiVersion": "v1", "kind": "List", "items": objects}
        if not objects and (missing or form not in ("json", "yaml", "jsonpath")):
            text, errors = "", errors or f"No resources found in {self.namespace} namespace.\n"
        elif form == "json":
            text = json.dumps(document, indent=4) + "\n"
        elif form == "yaml":
            text = yaml.safe_dump(document)
        elif form == "name":
            text = "".join(f"{_name_of(one)}\n" for one in objects)
        elif form == "jsonpath":
            text = jsonpath(document, template)
        elif form in ("", "wide"):
            rows = [_row(one) for one in objects]
            text = options.table(rows if self.arguments.on("no-headers") else [_HEADS.get(objects[0]["kind"], ["NAME"]), *rows])
        else:
            raise KubectlError(f'error: unable to match a printer suitable for the output format "{form}"')
        return {"stdout": text} if self.arguments.on("ignore-not-found") else {"code": int(bool(missing)), "stdout": text, "stderr": errors}

    # ---- commands that wait ----

    def wait(self) -> Result:
        wanted = self.arguments.get("for")
        if not wanted:
            raise KubectlError("error: you must specify a condition with --for")
        objects, missing = self._selected(self.arguments.words)
        if missing and not wanted.startswith(("delete", "create")):
            raise KubectlError(f"Error from server (NotFound): {missing[0]} not found")
        if wanted == "delete":
            unmet = [_plural(one) for one in objects]
        elif wanted == "create":
            unmet = missing
        else:
            if not objects:
                raise KubectlError("error: no matching resources found")
            unmet = [_plural(one) for one in objects if not _is_met(one, wanted)]
        if not unmet:
            return {"stdout": "".join(f"{_name_of(one)} condition met\n" for one in objects)}
        return self._again(f"error: timed out waiting for the condition on {unmet[0]}")

    def _again(self, timed_out: str) -> Result:
        """Looks again after a second, until the time-out."""
        default = "0s" if self.argv[1:2] == ["rollout"] else "30s"
        left = options.seconds(self.arguments.get("timeout", default)) or 1e9
        if left <= _POLL:
            raise KubectlError(timed_out)
        argv = [word for n, word in enumerate(self.argv) if not word.startswith("--timeout") and self.argv[n - 1] != "--timeout"]
        return {"stdout": "", "takes": _POLL, "then": [*argv, f"--timeout={left - _POLL:.3f}s"]}

    def rollout_status(self) -> Result:
        objects, missing = self._selected(self.arguments.words)
        if missing or not objects:
            raise KubectlError(f"Error from server (NotFound): {next(iter(missing), 'the resource')} not found")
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
        """Runs an action of a script of `migrate`, or counts the lines of a file."""
        pod, *command = self.arguments.words or [""]
        if not command:
            raise KubectlError("error: you must specify at least one command for the container")
        found = self.world.store.get(self.api.cluster, "Pod", self.namespace, pod.removeprefix("pod/"))
        if found is None:
            raise KubectlError(f'Error from server (NotFound): pods "{pod}" not found')
        sidecars = (one for one in found["spec"].get("initContainers") or () if one.get("restartPolicy") == "Always")
        containers = {one["name"]: one for one in (*found["spec"]["containers"], *sidecars)}
        name = self.arguments.get("container", next(iter(containers)))
        if name not in containers:
            raise KubectlError(f"Error from server (BadRequest): container {name} is not valid for pod {found['metadata']['name']}")
        if found["status"].get("phase") != "Running" or not self.world.environment.runs_containers(self.api.cluster, found["spec"]["nodeName"]):
            raise KubectlError(f'error: Internal error occurred: unable to upgrade connection: container not found ("{name}")')
        if command[:2] == ["sh", "-c"] and command[4:]:
            return in_containers.act(self.world, self.api.cluster, found, containers[name], command[4])
        if command[:3] == ["grep", "-cF", "-e"]:
            return in_containers.count_lines(self.world, self.api.cluster, found, *command[3:])
        return in_containers.not_found(command[0])


def _name_of(obj: Object) -> str:
    kind = KINDS[obj["kind"]]
    return f"{kind.singular}{f'.{kind.group}' if kind.group else ''}/{obj['metadata']['name']}"


def _plural(obj: Object) -> str:
    return f"{KINDS[obj['kind']].resource}/{obj['metadata']['name']}"


def _is_met(obj: Object, wanted: str) -> bool:
    form, _, rest = wanted.partition("=")
    if form == "condition":
        name, _, value = rest.partition("=")
        conditions = obj.get("status", {}).get("conditions", ())
        return any(one["type"].lower() == name.lower() and one["status"].lower() == (value or "true").lower() for one in conditions)
    if form == "jsonpath":
        path, _, value = rest.rpartition("}=") if "}=" in rest else (rest.rstrip("}"), "", "")
        found = jsonpath(obj, path.strip("'") + "}")
        return found == value.strip("'\"") if "}=" in rest else bool(found)
    raise KubectlError(f'error: unrecognized condition: "{wanted}"')


def jsonpath(document: Any, template: str) -> str:
    r"""The parts of a template in braces: `.a.b`, `[0]`, `[*]`, `['key']`, `\.` in a name, and `"text"`."""
    out = ""
    for literal, expression in re.findall(r"([^{]+)|\{([^}]*)\}", template.strip("'")):
        if literal:
            out += literal
        elif expression.startswith('"'):
            out += json.loads(expression)
        else:
            out += " ".join(one if isinstance(one, str) else json.dumps(one) for one in _values(document, expression.removeprefix("$")))
    return out


def _values(document: Any, path: str) -> list[Any]:
    found = [document]
    for name, index in re.findall(r"\.((?:[^.\[\\]|\\.)+)|\[([^\]]+)\]", path):
        key, following = name.replace("\\.", ".") or index.strip("'\""), []
        for one in found:
            if index == "*":
                following += one if isinstance(one, list) else list(one.values())
            elif isinstance(one, list) and index.lstrip("-").isdigit():
                following += one[int(index) :][:1]
            elif isinstance(one, dict) and key in one:
                following.append(one[key])
        found = following
    return found


_HEADS = {"Node": ["NAME", "STATUS", "VERSION"], "Pod": ["NAME", "READY", "STATUS"]}


def _row(obj: Object) -> list[str]:
    name, status = obj["metadata"]["name"], obj.get("status", {})
    if obj["kind"] == "Node":
        cordoned = ",SchedulingDisabled" if obj["spec"].get("unschedulable") else ""
        return [name, ("Ready" if is_ready(obj) else "NotReady") + cordoned, status["nodeInfo"]["kubeletVersion"]]
    if obj["kind"] == "Pod":
        count = len(obj["spec"]["containers"])
        return [
            name,
            f"{count if is_ready(obj) else 0}/{count}",
            "Terminating" if "deletionTimestamp" in obj["metadata"] else status.get("phase", ""),
        ]
    return [name]
