"""What follows `migrate adopt`: an app that the operator has moved by hand gets the fence and the relays that a move would have left on K3s.

Its data is the operator's business in both directions. So its rollback only removes these again, after the operator has stopped it on Talos.
"""

from portkey_migrate.apps.fence import close_fence, prepare_fence
from portkey_migrate.apps.objects.temporary import RemoveTemporary
from portkey_migrate.apps.workloads.running_app import pods_are_ready, pods_of
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import stopped_fields
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.items import ALWAYS, Check, Item, Recipe, undo
from portkey_migrate.core.model import App, AppInventory, matches
from portkey_migrate.core.model.answers import Answer, RecordedAnswers
from portkey_migrate.core.model.inventory import Adoption
from portkey_migrate.core.model.results import CheckResult, Marks, block, not_yet, ok, skip
from portkey_migrate.core.model.tasks import ADOPTED
from portkey_migrate.core.recipes import Method
from portkey_migrate.core.steps import Step, inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.data.copy.copies import FIRST
from portkey_migrate.data.copy.steps import EndCopy
from portkey_migrate.systems.kube.clients import KUBECTL
from portkey_migrate.traffic.answers import record
from portkey_migrate.traffic.answers.checks import NOT_SERVED, compare
from portkey_migrate.traffic.answers.record import Comparison, describe
from portkey_migrate.traffic.dns import look_up
from portkey_migrate.traffic.recipe import way_from
from portkey_migrate.traffic.relays.entrance import prepare_entrances
from portkey_migrate.traffic.relays.steps import ActivateRelay, OpenTo

_IS_STOPPED = "app-was-stopped-on-talos"


def forward(app: App, inventory: AppInventory) -> Recipe:
    """The relay of a stand-in gets a share of the app's requests on Talos, and leads them to K3s. So it is removed before K3s leads any back."""
    adoption = inventory.adoption or Adoption()
    commit: list[Item] = [RemoveTemporary("ReplicaSet", *name.split("/")) for name in adoption.stand_ins]
    if fence := _fence(inventory):
        commit += [*fence, Check("source-is-quiet")]
    if inventory.relays:
        commit += [*prepare_entrances(), *_relays(inventory), Check("k3s-relays-the-app")]
    commit += [EndCopy(*name.partition("/")[::2], "source", FIRST, qualified=True) for name in adoption.copies]
    return {"routed": [], "committed": commit}


def back(app: App, inventory: AppInventory) -> Recipe:
    """The stand-ins stay, because the operator's app can be using the Service of its own one."""
    return {
        "planned": [
            *undo(_relays(inventory)),
            *undo(_fence(inventory), required_checks=(_IS_STOPPED,)),
            *undo(prepare_entrances()),
            Check(_IS_STOPPED, follows=ALWAYS),
        ]
    }


def _fence(inventory: AppInventory) -> list[Step]:
    """It is created open, as in a move: an undo has to leave a label that admits Pods while the policy exists."""
    return [*prepare_fence("source", inventory, closed=False), *close_fence("source", inventory)]


def _relays(inventory: AppInventory) -> list[Step]:
    objects = [step for relay in inventory.relays for step in way_from("source", relay)]
    return [*objects, *(OpenTo("target", relay) for relay in inventory.relays), *(ActivateRelay("source", relay) for relay in inventory.relays)]


ADOPTION = Method(
    ADOPTED,
    forward,
    back,
    words={"moves": "The operator has moved the app and its data.", "back": "by hand: `migrate` only removes its fence and relays"},
    rollback_checks=(_IS_STOPPED,),
    rolls_back=False,
)


# ---- checks ----

_CASE = "test_tutorial.py::test_tutorial_leads_from_k3s_to_the_end"
_SOURCES = "facts/kubernetes#endpoints"


class _GoodAnswers(dict[str, Answer]):
    """The key of a place → the last answer of Talos there that was no failure."""


@check(real_case=_CASE, reads=("target",), timeout=30.0, sources=_SOURCES)
def talos_serves_the_app(context: Context) -> CheckResult:
    """The Pods of an adopted app are ready, its routes on Talos answer, and its users reach it there. It records the answers for `migrate guard`."""
    inventory = inventory_of(context)
    if not (ready := pods_are_ready(context, "target")).passes:
        return ready
    # The relay of a stand-in gets some of the requests until the adoption removes it. It can only fail, because the app is stopped on K3s.
    good = context.state(_GoodAnswers)
    recorded, without_address = record.read_answers(context, inventory, "target")
    good |= {
        entry.place.key: entry.answer for entry in recorded if not (entry.place.path and (entry.answer.is_failure or entry.answer.is_default_page))
    }
    failing = [f"{entry.place.label} on Talos: {describe(entry.answer)}" for entry in recorded if entry.place.key not in good]
    failing += [f"{place.label} has no address on Talos" for place in without_address]
    values: Marks = {"value": len(failing), "threshold": 0, "cluster": "target"}
    if failing:
        looks = [Fix(to_copy=KUBECTL.line(context, "target", namespace, "get", "pods,ingresses")) for namespace in inventory.namespaces]
        return not_yet(listed(failing), None, "the app to answer", **values).having(retry_after=0.5).changed(fix=looks)
    relayed = {host.name for host in inventory.hosts if host.source_address}
    if lost := [name for name in look_up(context, [inventory]) if name.leads_to("source") and name.name not in relayed]:
        what = f"these DNS names point to K3s, which has no route to the app: {listed([name.name for name in lost])}"
        return block(what, [f"change the DNS record of {name.change_to('target')}" for name in lost], **values)
    values["details"] = RecordedAnswers({key: answer.stored() for key, answer in good.items()})
    return ok(listed([f"{entry.place.label}: {describe(good[entry.place.key])}" for entry in recorded]) if recorded else ready.message, **values)


@check(blocks=False, real_case=_CASE, when="moving", sources=_SOURCES)
def k3s_relays_the_app(context: Context) -> CheckResult:
    """The routes that K3s still has for an adopted app answer like those on Talos."""
    comparison = Comparison(context, inventory_of(context), context.subject)
    places = [place for place in comparison.places if place.host is not None and place.host.source_address]
    if not places:
        return skip("K3s has no route to the app")
    return compare(comparison, "k3s-relays-the-app", comparison.at_addresses("source", places, serves=False), NOT_SERVED, "target")


@check(confirms="serves:source", real_case=_CASE, when="moving", reads=("target",), sources="facts/kubernetes#scaling-to-zero")
def app_was_stopped_on_talos(context: Context) -> CheckResult:
    """Before an adoption is rolled back, the operator has stopped the app on Talos. Otherwise K3s could start a second writer."""
    workloads = [(member, context.get(member.ref("target")).object) for member in inventory_of(context).members]
    running = [member.name for member, found in workloads if found is not None and not matches(found, stopped_fields(member))]
    running = running or [str(pod["metadata"]["name"]) for pod in pods_of(context, "target")]
    if running:
        what = f"the app was moved by hand, so `migrate` cannot move its data back, and Talos still runs {listed(running)}"
        return block(what, "stop it on Talos, and copy its data back to K3s", value=len(running), threshold=0, cluster="target")
    return ok("It is stopped on both clusters, and its data was not copied. Start it on K3s yourself", cluster="target", leftover=context.subject)
