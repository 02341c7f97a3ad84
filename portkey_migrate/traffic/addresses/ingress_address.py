"""Moves the addresses of K3s' ingress controllers, which DNS gives to all users, with the steps that move the address of an app.

A controller of Talos keeps its Service and its address, and gets a second Service. No GitOps engine knows that one, so none changes it.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import chain

from portkey_migrate.apps.gitops.argocd.engine import TRACKED_BY, PauseSync
from portkey_migrate.apps.objects.ownership import RecordManagers, ReturnFields
from portkey_migrate.apps.volsync import NOT_RECONCILED
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.drained_pods import name_of
from portkey_migrate.core.cluster.names import ARGOCD, FLUX
from portkey_migrate.core.items import Check, Confirm, Item, Recipe, Undo, undo
from portkey_migrate.core.model import AppInventory, Change, Fields, Observation, Ref, Side, Task, value_at
from portkey_migrate.core.model.answers import CLOSED
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.inventory import TCP
from portkey_migrate.core.model.results import CheckResult, block, not_yet, ok, warn, worst_of
from portkey_migrate.core.model.tasks import MOVE_INGRESS_ADDRESS, CopiedObjects
from portkey_migrate.core.recipes import Method
from portkey_migrate.core.steps import Step
from portkey_migrate.core.text import count, listed
from portkey_migrate.core.titles import SWITCHES_USERS
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.network.route_addresses import current_address, published_addresses
from portkey_migrate.inspection.platform.product import chosen_name
from portkey_migrate.traffic.addresses import ingress_services, pools, steps
from portkey_migrate.traffic.addresses.checks import ONE_ADDRESS, Obstacle, has_released, judge_move
from portkey_migrate.traffic.addresses.ingress_services import RELEASE, SECOND_SERVICE, counterpart, planned_service
from portkey_migrate.traffic.answers.record import Comparison, Request, Severity
from portkey_migrate.traffic.dns import certificates_are_current

_IS_FREE = ("ingress-address-is-free",)


class _OfIngress(Step):
    """A step for one Service of K3s. If it names none, it is for that of the plan's controller."""

    name_format = "{kind}{suffix}"
    namespace: str = ""
    service: str = ""
    number: int = 1  # of its address, among those that the task moves

    @property
    def suffix(self) -> str:
        return f"-{self.number}" if self.number > 1 else ""

    def recorded_release(self, context: Context) -> Change | None:
        return context.changes.get(f"{RELEASE}{self.suffix}")

    def on_k3s(self, context: Context) -> Object:
        """{} if it is not found."""
        if self.service:
            return context.get(Ref("source", "Service", self.namespace, self.service)).object or {}
        release = self.recorded_release(context)
        return planned_service(context, "source") if release is None else context.get(release.ref).object or {}

    def on_talos(self, context: Context) -> Object:
        """{} if it is not found."""
        original = self.on_k3s(context)
        if not original:
            return planned_service(context, "target")
        return counterpart(context, original, self.moving_address(context), is_first=self.number == 1)

    def moving_address(self, context: Context) -> str:
        """The address that K3s has, or the one that its recorded release asks for; "" if there is none."""
        if (release := self.recorded_release(context)) is not None:
            return ingress_services.requested_address(release.after)
        return next(iter(published_addresses(self.on_k3s(context))), "")

    def second_service(self, context: Context) -> Ref:
        return Ref("target", "Service", value_at(self.on_talos(context), "metadata.namespace") or "", f"{SECOND_SERVICE}{self.suffix}")


class PauseIngressSync(_OfIngress, PauseSync):
    """Argo CD on K3s must not give its ingress the address back."""

    kind = "pause-ingress-sync"
    name_format = f"{PauseSync.name_format}{{suffix}}"
    side: Side = "source"
    application: str = "ingress-nginx"  # for a Service that does not say which Application deploys it

    def ref(self, context: Context) -> Ref:
        service = self.on_k3s(context)
        tracked = value_at(service, TRACKED_BY) or value_at(service, r"metadata.labels.app\.kubernetes\.io/instance") or self.application
        return context.application(self.side, tracked.partition(":")[0])

    def desired(self, observed: Observation, context: Context) -> Fields | None:  # None: there is no such Application
        return PauseSync.desired(self, observed, context) if observed.object is not None else None


class _ForIngressAddress(_OfIngress, steps.AddressStep):
    """These steps find the address when they run."""

    address: str = ""

    def _address(self, context: Context) -> str:
        return self.moving_address(context)


class AddressPool(_ForIngressAddress, steps.ServiceAddressPool):
    """Keeps the address on Talos for the second Service."""

    kind = "address-pool"

    def _takers(self, context: Context) -> list[str]:
        service = self.second_service(context)
        return [f"{service.namespace}/{service.name}"]

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        """The roles for a task are printed without a look at the clusters."""
        kinds = (kind for product in pools.LOAD_BALANCERS for kind in (product.pool_kind, *product.advertisement_kinds))
        return [(verb, Ref("target", kind, "", "")) for kind in kinds for verb in self.verbs]


class AdvertiseIngressAddress(_ForIngressAddress, steps.AdvertiseAddress):
    """Lets MetalLB announce that pool."""

    kind = "advertise-ingress-address"


class ReleaseAddress(_ForIngressAddress, steps.ReleaseServiceAddress):
    """Parks the Service on K3s, and tells Flux to leave it so."""

    kind = RELEASE
    verbs = ("get", "list", "patch")
    namespace: str = ""
    service: str = ""

    def ref(self, context: Context) -> Ref:
        metadata = self.on_k3s(context).get("metadata", {})
        return Ref("source", "Service", metadata.get("namespace", self.namespace), metadata.get("name", self.service))

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {**super().desired(observed, context), **(NOT_RECONCILED if context.uses("source", FLUX) else {})}

    def verify(self, change: Change, context: Context) -> CheckResult:
        return super().verify(change, replace(context, changes={self.name: change, **context.changes}))  # the context gets it only afterwards


class TakeAddress(_ForIngressAddress, steps.ForAddress):
    """Creates the second Service. It offers only the ports that the address had on K3s, and only to the same clients."""

    kind = "take-address"
    title = SWITCHES_USERS
    required_checks: tuple[str, ...] = _IS_FREE

    def ref(self, context: Context) -> Ref:
        return self.second_service(context)

    def _spec(self, context: Context) -> Object:
        return {"type": "LoadBalancer", "loadBalancerIP": self.moving_address(context)}

    def sent_only(self, context: Context) -> Fields:
        own, original = self.on_talos(context), self.on_k3s(context)
        before = context.changes[f"{RELEASE}{self.suffix}"].before or {}
        fields = {path: before.get(path, value_at(original, path)) for path in steps.KEPT_WITH_THE_ADDRESS}
        fields |= {path: value_at(own, path) for path in ("spec.selector", "spec.loadBalancerClass")}
        fields["spec.ports"] = [port for number, port in _ports(own).items() if number in _ports(original)]
        return {path: value for path, value in fields.items() if value is not None}

    def verify(self, change: Change, context: Context) -> CheckResult:
        return steps.has_address(change.ref, self.moving_address(context), context, wanted=not context.rolling_back)


def _ports(service: Object) -> dict[str, Object]:
    """The ports of a Service by `443/TCP`, without their node ports."""
    ports = value_at(service, "spec.ports") or ()
    return {f"{port['port']}/{port.get('protocol', 'TCP')}": {key: port[key] for key in port if key != "nodePort"} for port in ports}


def objects_of_task(context: Context) -> CopiedObjects:
    return CopiedObjects(tuple(f"Service/{name_of(service)}" for service in ingress_services.moving_services(context)))


def _releases(inventory: CopiedObjects | None) -> list[ReleaseAddress]:
    """One step for each address. Without an inventory, as for the roles of the task, one step stands for the plan's controller."""
    keys = map(ObjectKey.parse, inventory.objects if inventory is not None else ())
    return [ReleaseAddress(namespace=key.namespace, service=key.name, number=number) for number, key in enumerate(keys, 1)] or [ReleaseAddress()]


# ---- checks ----

_SHOWN = 3
_TIMEOUT = 2.0  # seconds for a connection
_NAME_IT = "name the right Service as `ingress-service` of that cluster in phases/migration.yaml"
_USE_DNS = "replace this task with `names-lead-to-talos`, and change DNS"


@check(real_case="test_addresses.py::test_addresses_of_an_app_and_of_the_ingress_move_and_return", when="moving", sources=ONE_ADDRESS)
def ingress_address_can_move(context: Context) -> CheckResult:
    """Each ingress Service on K3s has one unshared IP address from a pool. Talos can announce it, and its controller has the same ports and hosts."""
    services = ingress_services.moving_services(context)
    if not services or not counterpart(context, services[0], is_first=True):
        return block(f"no Service of an ingress controller has an IP address on {'Talos' if services else 'K3s'}", [_NAME_IT, f"or {_USE_DNS}"])
    ports = [port for service in services for port in pools.ports_of(service, moves=True)]
    obstacles = (_obstacles(context, service, counterpart(context, service, is_first=service is services[0])) for service in services)
    result = judge_move(context, ports, chain.from_iterable(obstacles))
    moving = set(map(name_of, services))
    staying = [service for service in ingress_services.with_an_address(context) if name_of(service) not in moving]
    if not result.passes or not staying:
        return result
    reasons = [ingress_services.why_it_stays(context, service) or f"Talos has no Service like {name_of(service)}" for service in staying]
    addresses = [address for service in staying for address in published_addresses(service)]
    what = f"{listed(list(dict.fromkeys(addresses)))} stays on K3s: {'; '.join(reasons)}"
    return worst_of([result, warn(what, "before you decommission K3s, point the DNS names and clients of that IP address to Talos")], result)


def _obstacles(context: Context, old: Object, new: Object) -> Iterator[Obstacle]:
    if reason := ingress_services.why_it_stays(context, old):
        yield reason, _USE_DNS
    if missing := sorted(_ports(old).keys() - _ports(new).keys()):
        yield f"{name_of(new)} on Talos lacks the port {listed(missing)}", f"add it there, or remove it from {name_of(old)} on K3s"
    of_its_pods = [service for service in context.list("target", "Service") if ingress_services.have_the_same_pods(service, new)]
    served_at = {"", *(address for service in (new, *of_its_pods) for address in published_addresses(service))}
    hosts = ingress_services.hosts_at(context, published_addresses(old)[0])
    if elsewhere := sorted({host.name for host in hosts if current_address(context, "target", host) not in served_at}):
        yield f"on Talos, a Service other than {name_of(new)} serves {listed(elsewhere, _SHOWN)}", f"{_NAME_IT}, or {_USE_DNS}"


@check(scenario="address-taken-twice", when="moving", reads=("source",), sources=ONE_ADDRESS)
def ingress_address_is_free(context: Context) -> CheckResult:
    """Before one cluster takes an ingress IP address, the other one has released it. Before Talos does, nothing answers there."""
    release = _release_before(context)
    address = release.moving_address(context)
    if context.rolling_back:
        return has_released(context, "target", address, ())
    result = has_released(context, "source", address, [name_of(service) for service in (release.on_k3s(context),) if service])
    if result.passes and context.fetch(address, address, "/", 1.0).status:
        return not_yet(f"{address} still answers", waits_for="K3s to release the IP address")
    return result


def _release_before(context: Context) -> ReleaseAddress:
    """The release of the address that is taken next: by its second Service, or in a rollback by its Service of K3s."""
    taking, releases = context.changing, _releases(context.copies)
    for release in releases if taking is not None else ():
        recorded = release.recorded_release(context)
        if taking is not None and recorded is not None and (taking == recorded.ref or taking.name == f"{SECOND_SERVICE}{release.suffix}"):
            return release
    return releases[0]


@check(scenario="target-ingress-down", when="moving", reads=("target",), timeout=120.0, sources=ONE_ADDRESS)
def apps_answer_at_the_ingress_address(context: Context) -> CheckResult:
    """Each host that users reached at an ingress IP address of K3s answers there again. An IP address without a host accepts connections."""
    results = [_answers_at(context, release) for release in _releases(context.copies) if release.moving_address(context)]
    return next((result for result in results if not result.passes), None) or worst_of(results, block("no IP address has moved"))


def _answers_at(context: Context, release: ReleaseAddress) -> CheckResult:
    address = release.moving_address(context)
    requests = list(_requests_to(context, address))
    if not requests:
        return _accepts_connections(context, release)
    # Weeks can have passed since the moves, so an app may answer otherwise by now.
    found = [difference for reply in context.in_parallel([request.send for request in requests]) for difference in reply]
    if down := [difference.text for difference in found if difference.severity == Severity.DOWN]:
        return not_yet(f"at {address}: {'; '.join(down[:_SHOWN])}", waits_for="the apps to answer at the IP address", cluster="target").normal_for(15)
    return ok(f"{count(len(requests), 'host and path answers', 'hosts and paths answer')} at {address}", cluster="target")


def _requests_to(context: Context, address: str) -> Iterator[Request]:
    for subject in (f"app/{name}" for name in context.plan.apps):
        if isinstance(inventory := context.migration.recorded(subject), AppInventory):
            comparison = Comparison(context, inventory, subject, in_downtime=True)
            places = [place for place in comparison.places if place.host is not None and inventory.address_of(place.host, "source") == address]
            yield from (comparison.at_address(place, "target", address) for place in places)


def _accepts_connections(context: Context, release: ReleaseAddress) -> CheckResult:
    """A route does not say which address of its controller the users take. This computer may be no client of that address."""
    address, own = release.moving_address(context), release.on_talos(context)
    second = context.get(release.second_service(context)).object or {}
    ports = [port.port for port in pools.ports_of(second, moves=True) if port.protocol == TCP] if second else []

    def is_open(at: str) -> bool:
        return any(context.try_port(at, port, "", _TIMEOUT, 0.0).connection != CLOSED for port in ports)

    if is_open(address):
        return ok(f"{address} accepts connections", cluster="target")
    is_limited = value_at(second, "spec.loadBalancerSourceRanges") != value_at(own, "spec.loadBalancerSourceRanges")
    if not is_limited and any(map(is_open, published_addresses(own))):
        what = f"{address} accepts no connection, although {name_of(own)} on Talos does"
        return not_yet(what, waits_for="the ingress to answer at the IP address", cluster="target").normal_for(15)
    return warn(f"Talos has {address}, but this computer gets no connection there", "try it from one of its clients", cluster="target")


# ---- task `move-ingress-address` ----


def _preparation(task: Task, releases: Sequence[ReleaseAddress]) -> Iterator[Item]:
    for release in releases:
        if chosen_name(task.platforms, "source", "gitops") == ARGOCD:
            yield _beside(release, PauseIngressSync, application=chosen_name(task.platforms, "source", "ingress"))
        yield _beside(release, AddressPool)
        yield _beside(release, AdvertiseIngressAddress)


def _beside(release: ReleaseAddress, step: type[_OfIngress], **fields: str) -> Step:
    """Another step for the same address."""
    return step(namespace=release.namespace, service=release.service, number=release.number, **fields)


def move_address(task: Task, inventory: CopiedObjects | None) -> Recipe:
    """One address moves after the other, so that each is down only for its own seconds."""
    releases = _releases(inventory)
    checks = [Check("k3s-serves-nothing"), Check("ingress-address-can-move"), *certificates_are_current(task)]
    what = f"{len(releases)} ingress IP addresses move" if releases[1:] else "The ingress IP address, which all apps share, moves"
    moves = [step for release in releases for step in (release, _beside(release, TakeAddress))]
    question = Confirm(f"{what} from K3s to Talos. Continue?")
    records = [RecordManagers("source", "Service", release.namespace, release.service) for release in releases if release.service]
    return {"done": [*checks, question, *records, *_preparation(task, releases), *moves, Check("apps-answer-at-the-ingress-address")]}


def return_address(task: Task, inventory: CopiedObjects | None) -> Recipe:
    releases = _releases(inventory)
    returns = [item for release in reversed(releases) for item in (Undo(_beside(release, TakeAddress)), Undo(release, _IS_FREE))]
    fields = [ReturnFields("source", "Service", release.namespace, release.service) for release in releases if release.service]
    return {"todo": [*returns, *fields, *undo(_preparation(task, releases))]}


INGRESS_ADDRESS_TASK = Method(
    MOVE_INGRESS_ADDRESS,
    move_address,
    return_address,
    words={"moves": "the IP address that users reach moves to Talos", "back": "the IP address returns to K3s", "data": "none"},
    kind="task",
)
