"""Relays and stand-ins, as inventories and checks hold them (docs/reference/traffic.md)."""

from collections.abc import Mapping
from dataclasses import dataclass

from portkey_migrate.core.model.changes import Ref, Side

#: How users and callers reach a moved app: through its rewritten routes on K3s, or through relays.
BY_ROUTES, BY_RELAYS = "routes", "relays"
#: A relay that is active has the labels of its workload's Pods. On standby it only runs.
ACTIVE, STANDBY = "active", "standby"
DEFAULT_IMAGE = "docker.io/library/haproxy:3.2-alpine"
DEFAULT_WAIT = 30.0  # seconds for which a connection waits at an entrance for its app
LONGEST_WAIT = 600.0
#: The labels with which Kubernetes tells the Pods of a StatefulSet apart.
OF_ONE_POD = ("statefulset.kubernetes.io/pod-name", "apps.kubernetes.io/pod-index")
OTHER_SIDE: Mapping[str, Side] = {"source": "target", "target": "source"}


@dataclass(frozen=True)
class RelayPort:
    """A TCP port of a workload's Pods."""

    number: int
    name: str = ""  # by which a Service or a policy can name it
    is_target: bool = False  # a Service names it, and so leaves out the Pods that have no port of this name


@dataclass(frozen=True)
class Relay:
    """A relay stands for a workload on the cluster on which it does not run.

    What Services, routes and policies see of a workload's Pods.
    """

    namespace: str
    name: str  # ends the names of its objects
    labels: Mapping[str, str]  # those of the workload's Pods that a Service or a policy selects
    selector: Mapping[str, str]  # finds these Pods, also after an upgrade of the app
    ports: tuple[RelayPort, ...]
    publishes_not_ready: bool = False  # all Services of the workload also lead to Pods that are not ready
    replicas: int = 2
    hostname: str = ""  # with `subdomain`: the DNS name of the Pod for which it stands
    subdomain: str = ""
    has_policies: bool = False  # its namespace has NetworkPolicies
    budgets: tuple[str, ...] = ()  # the PodDisruptionBudgets of its app that select its labels
    bridged_services: tuple[str, ...] = ()  # its Services, if the scheduler keeps the app away from its labels; else ()
    source_nodes: tuple[str, ...] = ()  # that run the workload on K3s, if clients must use these (`externalTrafficPolicy: Local`)
    is_headless: bool = False  # a Service without a cluster IP selects it, so callers get the addresses of its Pods from DNS
    workload: str = ""  # its name
    services: tuple[str, ...] = ()  # that lead to the relay before the workload stops. (): its connections fail in a downtime

    @property
    def port_numbers(self) -> list[int]:
        """Each number once. A port can have two names."""
        return sorted({port.number for port in self.ports})

    def target_port(self, number: int) -> int | str:
        """How the Services of the workload ask for this port."""
        return next((port.name for port in self.ports if port.number == number and port.is_target), number)


@dataclass(frozen=True)
class AppStandIn:
    """What Talos needs of an app that is still `planned`, so that Pods there can call it.

    The stand-in of one app, as K3s has the app now. It is never recorded.
    """

    app: str
    objects: tuple[Ref, ...] = ()  # on Talos: its NetworkPolicies, its Services, and the endpoints of those without a selector
    relays: tuple[Relay, ...] = ()
    is_complete: bool = False  # Talos has all of it
    problem: str = ""  # why the app cannot have one

    @property
    def namespaces(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys(ref.namespace for ref in self.objects))
