"""The surroundings of the simulated clusters: Git, DNS, the image registry, the users, and what is broken.

It is the part `environment` of the simulation.

Reproduces facts/simplifications#argo-cd, facts/external-dns#wildcards-and-caches and facts/simplifications#network.
"""

import hashlib
import json
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from typing import TYPE_CHECKING, Any

from portkey_migrate.lab.api.rules import with_defaults, with_service_address
from portkey_migrate.lab.objects.store import Object

if TYPE_CHECKING:
    from portkey_migrate.lab.controllers.ingress import IngressController
    from portkey_migrate.lab.network.connections import RelaySettings
    from portkey_migrate.lab.network.users import Users
    from portkey_migrate.lab.world import Simulation


# ---- Git ----
# The clusters' Git repository: the rendered manifests of each app at each revision.


@dataclass
class Git:
    """Branch or tag → path of an app → its manifests."""

    revisions: dict[str, dict[str, list[Object]]] = field(default_factory=dict)
    _commits: dict[str, tuple[dict[str, list[Object]], str]] = field(default_factory=dict)  # revision → the content that was hashed, and its commit

    def commit(self, revision: str) -> str:
        """The commit of a revision, computed from its content: equal content has an equal commit. "" for an unknown revision."""
        if revision in self.revisions:
            content = self.revisions[revision]
            if self._commits.get(revision, ({}, ""))[0] is not content:  # a new content is a new object
                digest = hashlib.sha1(json.dumps(content, sort_keys=True).encode()).hexdigest()  # noqa: S324 (Git's own names; nothing is secured by it)
                self._commits[revision] = (content, digest)
            return self._commits[revision][1]
        return next((revision for name in self.revisions if self.commit(name) == revision), "")

    def manifests(self, revision: str, path: str) -> list[Object] | None:
        """The manifests of an app; None if the revision or the path does not exist."""
        for name, paths in self.revisions.items():
            if revision in (name, self.commit(name)):
                return paths.get(path)
        return None


# ---- DNS ----
# The DNS server of the LAN, that the users' devices use. A wildcard leads to the source's ingress.


@dataclass
class Dns:
    """Names and addresses. An exact name wins, then the longest pattern. external-dns does not write here, but to Cloudflare."""

    records: dict[str, str] = field(default_factory=dict)

    def resolve(self, name: str) -> str:
        """The address of a name; "" if there is none."""
        patterns = [pattern for pattern in self.records if fnmatchcase(name, pattern)]
        return self.records[max(patterns, key=lambda one: (one == name, len(one)))] if patterns else ""

    def point(self, name: str, address: str) -> None:
        """Sets one host's address. All clients see it at once: DNS caches are not simulated."""
        self.records[name] = address


# ---- environment ----


@dataclass
class Environment:
    """Everything in the lab that is not an object of a cluster."""

    facts: dict[str, Any]  # the world's YAML file
    users: Users
    git: Git = field(default_factory=Git)
    images: dict[str, str] = field(default_factory=dict)  # reference → digest, as the registry answers
    dns: Dns = field(default_factory=Dns)
    ingresses: dict[str, IngressController] = field(default_factory=dict)
    #: (cluster, namespace) → "never-ready", "never-ends", or the HTTP status of the app's Pods
    broken_apps: dict[tuple[str, str], str | int] = field(default_factory=dict)
    #: (cluster, namespace) → what the app's containers write, in place of a line about their start
    logs: dict[tuple[str, str], str] = field(default_factory=dict)
    stuck_services: set[tuple[str, str, str]] = field(default_factory=set)  # cluster, namespace and name; their endpoints do not change
    silent_nodes: dict[tuple[str, str], float] = field(default_factory=dict)  # (cluster, node) → time at which the node froze
    #: silent nodes that are not frozen → "kubelet" if only that has stopped, "all" if no process runs
    stopped_nodes: dict[tuple[str, str], str] = field(default_factory=dict)
    authorities: dict[str, str] = field(default_factory=dict)  # cluster → the CA that its bootstrap gave it, as a kubeconfig contains it
    contexts: dict[str, str] = field(default_factory=dict)  # context of a kubeconfig that Talos has issued → host of its server
    #: of a lab in which a person works: where its API servers really listen → host of the cluster
    local_addresses: dict[str, str] = field(default_factory=dict)
    passwords: dict[str, str] = field(default_factory=dict)  # those of Vaultwarden by name, in base64
    files: dict[str, dict[str, str]] = field(default_factory=dict)  # image, other volume or content of a snapshot → path → text
    relay_settings: dict[str, RelaySettings] = field(default_factory=dict)  # by the uid of a Pod
    relay_circles: set[str] = field(default_factory=set)  # Services that have led to a relay on both clusters
    last_dump_is_cut_off: dict[str, bool] = field(default_factory=dict)  # by namespace
    dumps_are_cut_off: bool = False
    databases_refuse_connections: bool = False
    playbooks_match_nothing: bool = False
    helm_is_killed: bool = False  # the next upgrade is killed after it has begun

    def add_image(self, image: str) -> str:
        """Puts an image into the registry, unless it is there. Returns its digest."""
        return self.images.setdefault(image, "sha256:" + hashlib.sha256(image.encode()).hexdigest())

    def runs_containers(self, cluster: str, node: str) -> bool:
        """Whether the processes on a node run: it is neither frozen nor off."""
        return (cluster, node) not in self.silent_nodes or self.stopped_nodes.get((cluster, node)) == "kubelet"


def with_server_defaults(world: Simulation, cluster: str, obj: Object) -> Object:
    """An object with the defaults and addresses that the API server fills in on a POST."""
    kind = obj["kind"]
    return with_service_address(world.store, cluster, kind, with_defaults(kind, obj))
