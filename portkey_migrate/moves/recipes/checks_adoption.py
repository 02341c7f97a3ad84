"""Checks of an app that the operator has moved by hand (`migrate adopt`)."""

from __future__ import annotations

from typing import Any

from portkey_migrate.apps.workloads.on_source import pods_are_ready, pods_of
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import RETRY_AFTER, Context
from portkey_migrate.core.cluster.workloads import stopped_fields
from portkey_migrate.core.model import matches
from portkey_migrate.core.model.answers import Answer
from portkey_migrate.core.model.results import LEFTOVER, RECORDED_ANSWERS, CheckResult, block, not_yet, ok, skip
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed, shell_word
from portkey_migrate.traffic.answers import record
from portkey_migrate.traffic.answers.apps_answer_differences import describe
from portkey_migrate.traffic.answers.checks import NOT_SERVED, compare
from portkey_migrate.traffic.answers.record import Comparison
from portkey_migrate.traffic.dns import look_up

_CASE = "test_tutorial.py::test_tutorial_leads_from_k3s_to_the_end"
_SOURCES = "facts/kubernetes#endpoints"


@check(real_case=_CASE, reads=("target",), timeout=30.0, sources=_SOURCES)
def talos_serves_the_app(context: Context) -> CheckResult:
    """The Pods of an adopted app are ready, its routes on Talos answer, and its users get there. It records the answers for `migrate guard`."""
    inventory = inventory_of(context)
    if not (ready := pods_are_ready(context, "target")).passes:
        return ready
    # The relay of a stand-in gets some of the requests until the adoption removes it. It can only fail, because the app is stopped on K3s.
    good: dict[str, Answer] = context.observations.setdefault("answers of Talos", {})
    recorded, without_address = record.read_answers(context, inventory, "target")
    good |= {
        entry.place.key: entry.answer for entry in recorded if not (entry.place.path and (entry.answer.is_failure or entry.answer.is_default_page))
    }
    failing = [f"{entry.place.label} on Talos: {describe(entry.answer)}" for entry in recorded if entry.place.key not in good]
    failing += [f"{place.label} has no address on Talos" for place in without_address]
    values: dict[str, Any] = {"value": len(failing), "threshold": 0, "cluster": "target"}
    if failing:
        looks = "\n".join(f"kubectl get pods,ingresses -n {shell_word(namespace)}" for namespace in inventory.namespaces)
        return not_yet(listed(failing), None, "the app to answer", **values, **{RETRY_AFTER: 0.5}).changed(fix=looks)
    relayed = {host.name for host in inventory.hosts if host.source_address}
    if lost := [name for name in look_up(context, [inventory]) if name.leads_to("source") and name.name not in relayed]:
        what = f"these names lead to K3s, which has no route to the app: {listed([name.name for name in lost])}"
        return block(what, [f"change in DNS {name.change_to('target')}" for name in lost], **values)
    values[RECORDED_ANSWERS] = {key: answer.stored() for key, answer in good.items()}
    return ok(listed([f"{entry.place.label}: {describe(good[entry.place.key])}" for entry in recorded]) if recorded else ready.message, **values)


@check(blocks=False, real_case=_CASE, when="moving", sources=_SOURCES)
def k3s_relays_the_app(context: Context) -> CheckResult:
    """The routes that K3s still has for an adopted app answer as those of Talos do."""
    comparison = Comparison(context, inventory_of(context), context.subject)
    places = [place for place in comparison.places if place.host is not None and place.host.source_address]
    if not places:
        return skip("K3s has no route to the app")
    return compare(comparison, "k3s-relays-the-app", comparison.at_addresses("source", places, serves=False), NOT_SERVED, "target")


@check(confirms="serves:source", real_case=_CASE, when="moving", reads=("target",), sources="facts/kubernetes#scaling-to-zero")
def app_was_stopped_on_talos(context: Context) -> CheckResult:
    """Before an adoption is taken back, the operator has stopped the app on Talos. Otherwise K3s could start a second writer."""
    workloads = [(member, context.get(member.ref("target")).object) for member in inventory_of(context).members]
    running = [member.name for member, found in workloads if found is not None and not matches(found, stopped_fields(member))]
    running = running or [str(pod["metadata"]["name"]) for pod in pods_of(context, "target")]
    if running:
        what = f"the app was moved by hand, so `migrate` cannot move its data back, and Talos still runs {listed(running)}"
        return block(what, "stop it on Talos, and copy its data back to K3s", value=len(running), threshold=0, cluster="target")
    return ok(
        "It is stopped on both clusters, and its data was not copied. Start it on K3s yourself", cluster="target", **{LEFTOVER: context.subject}
    )
