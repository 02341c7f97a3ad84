"""The task that gives the Traefik of Talos the certificates which that of K3s has ordered. It runs again for those that K3s renews.

Talos cannot order them itself while the names lead to K3s, which would get the HTTP challenge.
"""

from collections.abc import Sequence

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context, begun_apps
from portkey_migrate.core.cluster.workloads import OWNERS
from portkey_migrate.core.errors import LogExcerpt, Unreachable
from portkey_migrate.core.hints import FileEdit, Fix
from portkey_migrate.core.items import Check, Confirm, Recipe
from portkey_migrate.core.model import Change, Fields, Observation, Ref, Task
from portkey_migrate.core.model.answers import Certificate
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, block, not_yet, ok, skip, unknown, warn
from portkey_migrate.core.model.tasks import COPY_TRAEFIK_CERTIFICATES, CopiedObjects
from portkey_migrate.core.recipes import Method, nothing_to_undo
from portkey_migrate.core.steps import OnRollback, Step
from portkey_migrate.core.text import count, listed
from portkey_migrate.core.titles import Title
from portkey_migrate.inspection.platform.provided import pending, task_for_product
from portkey_migrate.inspection.workloads.pod_problems import log_excerpts
from portkey_migrate.systems.kube import kube_of
from portkey_migrate.systems.kube.clients import KUBECTL
from portkey_migrate.traffic.acme import stores
from portkey_migrate.traffic.acme.resolvers import Traefik, counterpart, traefiks_of
from portkey_migrate.traffic.acme.served import name_of_certificate, presented
from portkey_migrate.traffic.dns import look_up

_SOURCES = "facts/traefik#certificates-of-a-resolver"
_REAL_CASE = "test_traefik_certificates.py::test_app_with_the_http_challenge_moves_and_no_certificate_is_ordered"
#: In the task's inventory, the kind of a name whose users notice a restart.
_HOST = "Host"
_PAUSE = 2.0  # seconds between two looks
_TO_REACH_IT = 45.0  # seconds in which a load balancer follows a Pod that has become ready
_NO_TASK = "no task copies the certificates of Traefik"
_GIVE_UP = FileEdit(f"or remove the task {COPY_TRAEFIK_CERTIFICATES} from the plan. Then Talos can order certificates only for names pointing to it")


class CopyCertificates(Step):
    """Adds the certificates of K3s to the files of a Traefik on Talos, and restarts its container, which reads them only then."""

    kind = "traefik-certificates"
    name_format = "{kind}:target/{namespace}/{workload}"
    title = Title("Copy Traefik's certificates", quotes=True)
    on_rollback = OnRollback.NOTHING
    timeout = 420.0  # the kubelet can wait five minutes before it restarts a container
    send_timeout = 120.0
    workload_kind: str
    namespace: str
    workload: str

    def ref(self, context: Context) -> Ref:
        return Ref(stores.SYSTEM, self.workload_kind, self.namespace, self.workload)

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        calls = [("exec", "Pod"), ("get", "ConfigMap"), *(("list", kind) for kind in (*OWNERS, "Pod", "Service"))]
        return [(verb, Ref(side, kind, "", "")) for side in ("source", "target") for verb, kind in calls]

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {stores.IS_CURRENT: True}

    def verify(self, change: Change, context: Context) -> CheckResult:
        unanswered = f"{self.name} is unanswered"
        try:
            traefik = stores.traefik_at(change.ref, context)
            update = stores.update_for(context, traefik)
        except Unreachable as error:
            context.forget(unanswered)
            return self._waiting(error.what, context)
        seen = presented(context, traefik, update.expected)
        if update.missing or seen.wrong:
            return self._waiting(f"{traefik.name} does not serve the certificate from K3s for {_names(update.missing or seen.wrong)}", context)
        if not seen.unseen:
            return ok(f"{traefik.name} serves {count(len(update.expected), 'certificate')} from K3s")
        why = f"this computer gets no TLS handshake at {listed(seen.places)}" if seen.places else "no Service offers its HTTPS port at an IP address"
        if seen.places and context.seconds_since(unanswered) < _TO_REACH_IT:
            return self._waiting(why, context)
        what = f"{traefik.name} has the certificate for {_names(seen.unseen)} in its file, but was not seen to serve it: {why}"
        return warn(what, self._look_at_log(context))

    def log_excerpts(self, change: Change, context: Context) -> Sequence[LogExcerpt]:
        workload = Ref("target", self.workload_kind, self.namespace, self.workload)
        return log_excerpts(context, workload, context.pods(workload))

    def _waiting(self, what: str, context: Context) -> CheckResult:
        return not_yet(what, None, "Traefik to restart", retry_after=_PAUSE).changed(fix=self._look_at_log(context))

    def _look_at_log(self, context: Context) -> Fix:
        command = KUBECTL.line(context, "target", self.namespace, "logs", f"{self.workload_kind.lower()}/{self.workload}")
        return Fix("see whether Traefik has skipped a resolver", command)


def _names(certificates: Sequence[Certificate]) -> str:
    return listed(sorted(set(map(name_of_certificate, certificates))))


# ---- checks ----


@check(real_case=_REAL_CASE, reads=("source",), sources=_SOURCES)
def traefik_certificates_can_move(context: Context) -> CheckResult:
    """The certificates that Traefik has ordered on K3s can be read. The task that copies them finds each of their resolvers on Talos."""
    if not stores.task_for_certificates(context.plan):
        return skip(_NO_TASK, cluster="source")
    try:
        offers = stores.offers(context)
    except Unreachable as error:
        if "source" in context.sides:
            kube_of(context, "source").require_answer()  # else Traefik is not at fault
        needs = "`migrate` needs `kubectl`, the permission `create pods/exec`, and a running Traefik whose image has `sh`, as the official one does"
        return block(error.what, [*([needs] if "source" in context.sides else []), _GIVE_UP], cluster="source")
    if context.task is not None and context.task.method == COPY_TRAEFIK_CERTIFICATES:
        if installation := task_for_product(context.tasks_ahead, "traefik.io"):
            return pending(installation, "Talos has no Traefik yet")
        on_talos = traefiks_of(context, "target")
        if lost := [repr(offer) for offer in offers if counterpart(offer.traefik, offer.resolver.lower(), on_talos) is None]:
            fix = "install Traefik on Talos with the `certificatesResolvers` of K3s. If Talos has several, they need the names that they have on K3s"
            return block(f"no Traefik on Talos takes over the {listed(lost)}", [fix, _GIVE_UP], cluster="both")
    return ok(f"{count(len(offers), 'resolver has', 'resolvers have')} certificates on K3s", cluster="source")


@check(real_case=_REAL_CASE, sources=_SOURCES)
def traefik_certificates_are_current(context: Context) -> CheckResult:
    """Traefik on K3s has ordered or renewed no certificate that Talos lacks."""
    if not stores.task_for_certificates(context.plan):
        return skip(_NO_TASK, cluster="both")
    if not context.clusters_run_together:
        return skip("the clusters do not run together", cluster="both")
    if not any(stores.ready_pod(context, "source", traefik) for traefik in traefiks_of(context, "source")):
        return skip("no Traefik with a resolver runs on K3s", cluster="source")
    repeat = Fix(to_copy=f"migrate advance task {stores.task_for_certificates(context.plan)}")
    try:
        outdated = [certificate for traefik in _takers(context) for certificate in stores.outdated(context, traefik)]
    except Unreachable as error:
        return unknown(error.what, repeat, cluster="both")
    if outdated:
        return block(f"Traefik on Talos lacks the certificate that K3s has for {_names(outdated)}", repeat, cluster="both")
    return ok("Traefik on Talos has the certificates from K3s", cluster="both")


# ---- the task ----


def _takers(context: Context) -> list[Traefik]:
    """The Traefiks of Talos that continue a resolver of K3s."""
    on_talos = traefiks_of(context, "target")
    found = []
    for traefik in traefiks_of(context, "source"):
        found += [counterpart(traefik, resolver, on_talos) for resolver in traefik.files]
    return [traefik for traefik in on_talos if traefik in found]


def objects_of_task(context: Context) -> CopiedObjects:
    """The workloads that get certificates, and the names that lead to Talos already. In one evening, nobody uses those yet."""
    if not context.has_target:
        return CopiedObjects(())
    names = () if context.plan.moves_at_once else look_up(context, begun_apps(context))
    hosts = [ObjectKey(_HOST, "", name.name) for name in names if name.leads_to("target")]
    return CopiedObjects(tuple(map(str, (*(traefik.workload for traefik in _takers(context)), *hosts))))


def _copy(task: Task, inventory: CopiedObjects | None) -> Recipe:
    objects = inventory.objects if inventory is not None else ("Deployment/traefik/traefik",)  # to read the recipe without asking a cluster
    keys = [ObjectKey.parse(name) for name in objects]
    hosts = [key.name for key in keys if key.kind == _HOST]
    question = f"Traefik on Talos restarts to read the certificates from K3s, which interrupts {listed(hosts)} for a few seconds. Continue?"
    steps = [CopyCertificates(*key) for key in keys if key.kind != _HOST]
    return {"done": [Check("traefik-certificates-can-move", runs_ahead=True), *([Confirm(question)] if hosts else []), *steps]}


CERTIFICATES_TASK = Method(
    COPY_TRAEFIK_CERTIFICATES,
    _copy,
    nothing_to_undo,
    words={"moves": "copies the certificates that Traefik has ordered, and restarts it on Talos", "back": "the copies stay"},
    kind="task",
    expiry_checks=("traefik-certificates-are-current",),
    follows_k3s=True,
)
