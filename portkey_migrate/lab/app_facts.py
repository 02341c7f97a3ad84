"""What a world's file says about an app. Each folder of the repository is one entry of `apps`, and one Application of Argo CD.

A folder describes one workload of its name, or several in `parts`: the names of the live workloads, each with the same fields.

An app of somebody's own home has its real objects instead: `manifests` for what its GitOps engine or Helm deploys, and `by-hand` for the others.
They can be in any `namespaces`, also beside other apps, so its workloads and Pods have the label `APP`.

`volumes-on` has the node of K3s for a claim, NAMESPACE/NAME, whose volume is a folder. Without it, the scheduler chooses.
"""

from collections.abc import Iterator, Mapping
from typing import Any, Literal, NamedTuple

Facts = Mapping[str, Any]
Feature = Literal["host", "service", "secret", "image", "backup", "device"]  # `image`: a volume on Ceph
#: The label with which the chart tells the workloads of a folder apart.
CONTROLLER = "app.kubernetes.io/controller"
APP = "lab.portkey.dev/app"
RELAY = "portkey-migrate.io/relay"


class Entrance(NamedTuple):
    """One host of an app, with an Ingress and a Service of its own."""

    name: str  # of the Ingress and the Service
    host: str
    port: int
    users: Facts


def parts(folder: str, values: Facts) -> Facts:
    """The workloads of a folder by name; none if it has only `objects`."""
    out: Facts = values.get("parts") or ({folder: values} if "image" in values or "manifests" in values else {})
    return out


def volumes(part: Facts) -> list[Facts]:
    return [*([part["volume"]] if part.get("volume") else []), *part.get("volumes", ())]


def entrances(name: str, part: Facts) -> Iterator[Entrance]:
    """The hosts of a workload. The first one has the workload's own name."""
    if part.get("host"):
        yield Entrance(name, part["host"], part["port"], part.get("users") or {})
    for suffix, other in part.get("hosts", {}).items():
        yield Entrance(f"{name}-{suffix}", other["host"], other["port"], other.get("users") or {})


def features(facts: Facts, app: str) -> set[Feature]:
    """What an app has, in any of its folders."""
    out: set[Feature] = set()
    for name in folders(facts, app):
        for workload, part in parts(name, facts["apps"][name]).items():
            out |= {"host"} if [*entrances(workload, part)] else set()
            out |= {"service"} if part.get("port") else set()
            out |= {"secret"} if part.get("secret") else set()
            out |= {"image"} if any(one.get("class") == "ceph-block" for one in volumes(part)) else set()
            out |= {"backup"} if part.get("backup") else set()
            out |= {"device"} if part.get("device") else set()
    return out


def uses_host(part: Facts) -> bool:
    """Whether its Pods need more of their node than the profile `baseline` allows."""
    return bool(part.get("privileged")) or any("host-path" in one for one in volumes(part))


def folders(facts: Facts, app: str) -> list[str]:
    """The folders of an app: `together` names those that work only with each other, in the order of their start."""
    return list(facts.get("together", {}).get(app, (app,)))


def namespaces(facts: Facts, *of_folders: str) -> list[str]:
    """The namespaces of some folders. Unless a folder names them, it has the one of its name."""
    return list(dict.fromkeys(namespace for name in of_folders for namespace in facts["apps"].get(name, {}).get("namespaces", [name])))


def has_claim(facts: Facts, name: str, claim: str) -> bool:
    """Whether a claim, NAMESPACE/NAME, is one of a folder: of its `claims`, or else in the namespace of its name."""
    values = facts["apps"].get(name, {})
    return claim in values["claims"] if "claims" in values else claim.partition("/")[0] == name


def is_relay(pod: Facts) -> bool:
    """Whether a Pod stands in for an app on the other cluster. It can have all labels of that app."""
    return RELAY in (pod["metadata"].get("labels") or {})


def folder_of(facts: Facts, pod: Facts) -> str:
    """The folder to which a Pod belongs. One without the label goes by the claims that it mounts, or else by its namespace."""
    namespace: str = pod["metadata"]["namespace"]
    if name := (pod["metadata"].get("labels") or {}).get(APP):
        return str(name)
    claims = [
        f"{namespace}/{one['persistentVolumeClaim']['claimName']}" for one in pod["spec"].get("volumes") or () if "persistentVolumeClaim" in one
    ]
    return next((name for claim in claims for name, values in facts["apps"].items() if claim in values.get("claims", ())), namespace)


def part_of(facts: Facts, pod: Facts) -> Facts:
    """The description of the workload to which a Pod belongs; empty for Pods of others."""
    values = {} if is_relay(pod) else facts["apps"].get(folder_of(facts, pod), {})
    found: Facts = values if "parts" not in values else values["parts"].get(pod["metadata"].get("labels", {}).get(CONTROLLER, ""), {})
    return found


def folder(app: str, values: Facts) -> str:
    """The folder of an app in the repository. `stack` is the folder above it."""
    return f"{values.get('stack', 'apps')}/{app}"
