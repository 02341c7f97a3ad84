"""Moves the address of K3s' ingress controller, which DNS gives to all users, with the steps that move the address of an app.

The controller of Talos keeps its Service and its address, and gets a second Service. No GitOps engine knows that one, so none changes it.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace

from portkey_migrate.apps.gitops.argocd.engine import TRACKED_BY, PauseSync
from portkey_migrate.apps.network.route_addresses import controller_service, current_address, published_addresses
from portkey_migrate.apps.platform.product import chosen_name
from portkey_migrate.apps.storage.volsync import NOT_RECONCILED
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context, begun_apps
from portkey_migrate.core.cluster.drained_pods import name_of
from portkey_migrate.core.cluster.names import ARGOCD, FLUX
from portkey_migrate.core.items import Check, Confirm, Item, Recipe, Undo, undo
from portkey_migrate.core.model import AppInventory, Change, Fields, Observation, Ref, Side, Task, value_at
from portkey_migrate.core.model.results import CheckResult, block, not_yet, ok, unknown
from portkey_migrate.core.model.tasks import MOVE_INGRESS_ADDRESS
from portkey_migrate.core.recipes import Method
from portkey_migrate.core.text import count, listed
from portkey_migrate.traffic.addresses import pools, steps
from portkey_migrate.traffic.addresses.checks import ONE_ADDRESS, Obstacle, has_released, judge_move
from portkey_migrate.traffic.answers.record import Comparison, Severity

#: The name of the Service that has the address on Talos.
SECOND_SERVICE = "pm-ingress-address"
_IS_FREE = ("ingress-address-is-free",)


def _controller(context: Context, side: Side) -> pools.Manifest:
    """The Service of the ingress controller; {} if none is found, as for one that is parked."""
    return controller_service(context, side, chosen_name(context.plan.platforms, side, "ingress")) or {}


def moving_address(context: Context) -> str:
    """The address that K3s has, or the one that its recorded release asks for; "" if there is none."""
    if (release := context.changes.get(ReleaseAddress.kind)) is not None:
        return str(next(filter(None, map((release.after or {}).get, pools.REQUESTS))))
    return next(iter(published_addresses(_controller(context, "source"))), "")


class PauseIngressSync(PauseSync):
    """Argo CD on K3s must not give its ingress the address back."""

    kind = "pause-ingress-sync"
    side: Side = "source"
    application: str = "ingress-nginx"  # for a Service that does not say which Application deploys it

    def ref(self, context: Context) -> Ref:
        service = _controller(context, self.side)
        tracked = value_at(service, TRACKED_BY) or value_at(service, r"metadata.labels.app\.kubernetes\.io/instance") or self.application
        return context.application(self.side, tracked.partition(":")[0])

    def desired(self, observed: Observation, context: Context) -> Fields | None:  # type: ignore[override]  # None: there is no such Application
        return super().desired(observed, context) if observed.object is not None else None


class _OfIngress(steps.AddressStep):
    """A task has no inventory, so these steps find the address and the Services when they run."""

    name_format = "{kind}"
    address: str = ""

    def _address(self, context: Context) -> str:
        return moving_address(context)


class AddressPool(_OfIngress, steps.ServiceAddressPool):
    """Keeps the address on Talos for the second Service."""

    kind = "address-pool"

    def _takers(self, context: Context) -> list[str]:
        service = TakeAddress().ref(context)
        return [f"{service.namespace}/{service.name}"]

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        """The roles for a task are printed without a look at the clusters."""
        kinds = (kind for product in pools.LOAD_BALANCERS for kind in (product.pool_kind, *product.advertisement_kinds))
        return [(verb, Ref("target", kind, "", "")) for kind in kinds for verb in self.verbs]


class AdvertiseIngressAddress(_OfIngress, steps.AdvertiseAddress):
    """Lets MetalLB announce that pool."""

    kind = "advertise-ingress-address"


class ReleaseAddress(_OfIngress, steps.ReleaseServiceAddress):
    """Parks the Service on K3s, and tells Flux to leave it so."""

    kind = "release-address"
    verbs = ("get", "list", "patch")
    namespace: str = ""
    service: str = ""

    def ref(self, context: Context) -> Ref:
        metadata = _controller(context, "source").get("metadata", {})
        return Ref("source", "Service", metadata.get("namespace", ""), metadata.get("name", ""))

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {**super().desired(observed, context), **(NOT_RECONCILED if context.uses("source", FLUX) else {})}

    def verify(self, change: Change, context: Context) -> CheckResult:
        return super().verify(change, replace(context, changes={self.kind: change, **context.changes}))  # the context gets it only afterwards


class TakeAddress(_OfIngress, steps.ForAddress):
    """Creates the second Service. It offers only the ports that the address had on K3s, and only to the same clients."""

    kind = "take-address"
    required_checks: tuple[str, ...] = _IS_FREE

    def ref(self, context: Context) -> Ref:
        return Ref("target", "Service", value_at(_controller(context, "target"), "metadata.namespace") or "", SECOND_SERVICE)

    def _spec(self, context: Context) -> pools.Manifest:
        return {"type": "LoadBalancer", "loadBalancerIP": moving_address(context)}

    def sent_only(self, context: Context) -> Fields:
        own, release = _controller(context, "target"), context.changes[ReleaseAddress.kind]
        original = context.get(release.ref).object or {}
        fields = {path: (release.before or {}).get(path, value_at(original, path)) for path in steps.KEPT_WITH_THE_ADDRESS}
        fields |= {path: value_at(own, path) for path in ("spec.selector", "spec.loadBalancerClass")}
        fields["spec.ports"] = [port for number, port in _ports(own).items() if number in _ports(original)]
        return {path: value for path, value in fields.items() if value is not None}

    def verify(self, change: Change, context: Context) -> CheckResult:
        return steps.has_address(change.ref, moving_address(context), context, wanted=not context.rolling_back)


def _ports(service: pools.Manifest) -> dict[str, pools.Manifest]:
    """The ports of a Service by `443/TCP`, without their node ports."""
    ports = value_at(service, "spec.ports") or ()
    return {f"{port['port']}/{port.get('protocol', 'TCP')}": {key: port[key] for key in port if key != "nodePort"} for port in ports}


# ---- checks ----

_SHOWN = 3
_NAME_IT = "name the right Service as `ingress-service` of that cluster in phases/migration.yaml"
_USE_DNS = "replace this task with `names-lead-to-talos`, and change DNS"


@check(real_case="test_addresses.py::test_addresses_of_an_app_and_of_the_ingress_move_and_return", when="moving", sources=ONE_ADDRESS)
def ingress_address_can_move(context: Context) -> CheckResult:
    """K3s' ingress controller alone has one address from a pool. Talos can announce it, and its controller has the same ports and hosts."""
    old, new = _controller(context, "source"), _controller(context, "target")
    if not published_addresses(old) or not new:
        return block(f"no Service of an ingress controller has an address on {'K3s' if new else 'Talos'}", [_NAME_IT, f"or {_USE_DNS}"])
    return judge_move(context, list(pools.ports_of(old, moves=True)), _obstacles(context, old, new))


def _obstacles(context: Context, old: pools.Manifest, new: pools.Manifest) -> Iterator[Obstacle]:
    address, *more = published_addresses(old)
    if more or not pools.product_of(context, "source", address):
        yield f"{name_of(old)} has {listed([address, *more])} on K3s. Only a single address from a pool of MetalLB or Cilium moves", _USE_DNS
    elif others := [holder for holder in pools.holders_of(context, "source", address) if holder != name_of(old)]:
        yield f"{listed(others)} shares {address} with the ingress controller of K3s", _USE_DNS
    if missing := sorted(_ports(old).keys() - _ports(new).keys()):
        yield f"{name_of(new)} on Talos lacks the port {listed(missing)}", f"add it there, or remove it from {name_of(old)} on K3s"
    hosts = (host for app in begun_apps(context) for host in app.hosts if app.address_of(host, "source") == address)
    if elsewhere := sorted({host.name for host in hosts if current_address(context, "target", host) not in ("", *published_addresses(new))}):
        yield f"on Talos, another Service than {name_of(new)} serves {listed(elsewhere, _SHOWN)}", f"{_NAME_IT}, or {_USE_DNS}"


@check(scenario="address-taken-twice", when="moving", reads=("source",), sources=ONE_ADDRESS)
def ingress_address_is_free(context: Context) -> CheckResult:
    """Before one cluster takes the address of the ingress, the other one has released it. Before Talos does, nothing answers there."""
    address = moving_address(context)
    if context.rolling_back:
        return has_released(context, "target", address, ())
    result = has_released(context, "source", address, [name_of(service) for service in (_controller(context, "source"),) if service])
    if result.passes and context.fetch(address, address, "/", 1.0).status:
        return not_yet(f"{address} still answers", waits_for="K3s to release the address")
    return result


@check(scenario="target-ingress-down", when="moving", reads=("target",), timeout=120.0, sources=ONE_ADDRESS)
def apps_answer_at_the_ingress_address(context: Context) -> CheckResult:
    """Each host that users have reached at the address of K3s' ingress answers there again."""
    address, requests = moving_address(context), []
    for subject in (f"app/{name}" for name in context.plan.apps):
        if isinstance(inventory := context.migration.recorded(subject), AppInventory):
            comparison = Comparison(context, inventory, subject, in_downtime=True)
            places = [place for place in comparison.places if place.host is not None and inventory.address_of(place.host, "source") == address]
            requests += [comparison.at_address(place, "target", address) for place in places]
    if not requests:
        return unknown(f"no app was reached at {address}", cluster="target")
    # Weeks can have passed since the moves, so an app may answer otherwise by now.
    found = [difference for reply in context.in_parallel([request.send for request in requests]) for difference in reply]
    if down := [difference.text for difference in found if difference.severity == Severity.DOWN]:
        return not_yet(f"at {address}: {'; '.join(down[:_SHOWN])}", waits_for="the apps to answer at the address", cluster="target").normal_for(15)
    return ok(f"{count(len(requests), 'host and path answers', 'hosts and paths answer')} at {address}", cluster="target")


# ---- task `move-ingress-address` ----


def _preparation(task: Task) -> list[Item]:
    has_argocd = chosen_name(task.platforms, "source", "gitops") == ARGOCD
    pause = [PauseIngressSync(application=chosen_name(task.platforms, "source", "ingress"))] if has_argocd else []
    return [*pause, AddressPool(), AdvertiseIngressAddress()]


def move_address(task: Task, inventory: None) -> Recipe:
    checks = [Check("k3s-serves-nothing"), Check("ingress-address-can-move")]
    question = Confirm("The address of the ingress, which all apps share, moves from K3s to Talos. Continue?")
    return {"done": [*checks, question, *_preparation(task), ReleaseAddress(), TakeAddress(), Check("apps-answer-at-the-ingress-address")]}


def return_address(task: Task, inventory: None) -> Recipe:
    return {"todo": [Undo(TakeAddress()), Undo(ReleaseAddress(), _IS_FREE), *undo(_preparation(task))]}


INGRESS_ADDRESS_TASK = Method(
    MOVE_INGRESS_ADDRESS,
    move_address,
    return_address,
    words={"moves": "the address that users reach moves to Talos", "back": "the address returns to K3s", "data": "none"},
    kind="task",
)
