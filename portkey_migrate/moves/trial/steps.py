"""The steps that build a trial in its namespace, watch it, and remove it."""

from collections.abc import Mapping, Sequence
from dataclasses import field, replace
from datetime import datetime
from typing import Any, ClassVar

from portkey_migrate.apps.copies.copying import copy_of
from portkey_migrate.apps.pods.helper_pods import OWNERS, PATIENCE, failure_of_pod, placed
from portkey_migrate.apps.pods.helper_starts import LONGEST_PULL, LONGEST_START, pending_pod
from portkey_migrate.core.cluster.conditions import condition_of
from portkey_migrate.core.cluster.context import Context, is_finished, is_ready
from portkey_migrate.core.cluster.local_images import preferring
from portkey_migrate.core.cluster.names import MADE_BY_FIELD
from portkey_migrate.core.cluster.own_pods import COPY_IMAGE, helper_image
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import CLUSTERS, AppInventory, Change, Fields, Observation, Ref, Side, value_at
from portkey_migrate.core.model.answers import Answer
from portkey_migrate.core.model.results import CheckResult, block, not_yet, ok, warn
from portkey_migrate.core.model.trials import JUDGING_STEP, PASSED, TrialResult, tried_app
from portkey_migrate.core.steps import OnRollback, Step
from portkey_migrate.core.text import duration, listed, shell_word
from portkey_migrate.core.titles import Title
from portkey_migrate.inspection.assignment.references import settings_of
from portkey_migrate.inspection.network.route_addresses import readable
from portkey_migrate.inspection.nodes.node_liveness import claims_of
from portkey_migrate.inspection.workloads.pod_problems import cannot_start, hanging_containers, has_no_node, newest_warning, problems_of
from portkey_migrate.inspection.workloads.pod_security import ENFORCE
from portkey_migrate.moves.trial.calls import called_old_pods, calls_outside
from portkey_migrate.moves.trial.isolation import Isolation, lets_out
from portkey_migrate.moves.trial.pods import PROBE, behind_probe, probe_container
from portkey_migrate.moves.trial.verdict import SETTLING, Expected, Sighting, verdict
from portkey_migrate.moves.trial.volumes import CLAIM, EmptyCopy, FilledCopy
from portkey_migrate.moves.trial.waits import TO_END, given_up, named, unless_never_ended
from portkey_migrate.systems.kube import kube_of
from portkey_migrate.systems.kube.clients import KUBECTL
from portkey_migrate.traffic.answers.named_networks import explain_refusal

#: The Pods that prove that the trial is cut off, and that ask the app.
PROVER, ASKER = "pm-prover", "pm-asker"
ITSELF = ""  # in place of a Service: the name leads to the Pod that asks for it
#: Exit statuses of a program that cannot be run, is missing, or has an instruction that the processor lacks.
_CANNOT_RUN = (126, 127, 132)
Pod = Mapping[str, Any]
_SHORTEST_PAUSE = 0.2  # seconds between two looks
_LONGEST_PAUSE = 1.0


def _pause(context: Context, wait: str) -> float:
    """The seconds between two looks, which grow with the wait of this name."""
    return min(max(context.seconds_since(f"waiting:{wait}") / 10, _SHORTEST_PAUSE), _LONGEST_PAUSE)


def _may_end_later(context: Context, side: Side) -> bool:
    """Whether a move may go on while an object of its trial is still being deleted: only on Talos, and after a verdict.

    On K3s, an export could include the object. A trial without a verdict can have filled the disk that the move needs.
    """
    return side == "target" and JUDGING_STEP in context.results


class MakeTrialNamespace(Step):
    """Creates the namespace of a trial. With its profile, the API server itself refuses a Pod that could reach its node."""

    kind = "trial-namespace"
    name_format = "namespace:{trial}"
    title = Title("Create the trial", undo="Remove the trial")
    verbs = ("get", "create", "delete")
    timeout = 2 * PATIENCE
    trial: str
    side: Side = "target"

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, "Namespace", "", self.trial)

    def desired(self, observed: Observation, context: Context) -> Fields:
        if observed.object is not None:
            kubectl = KUBECTL.line(context, self.side, "")
            name = shell_word(self.trial)
            fix = f"If it is left from another trial: {kubectl} -n {name} delete pods --all && {kubectl} delete namespace {name}"
            raise Blocked(f"{CLUSTERS[self.side]} already has a namespace {self.trial}", why=fix)
        return {MADE_BY_FIELD: context.key}

    def sent_only(self, context: Context) -> Fields:
        return {"metadata.labels": {ENFORCE: "baseline"}}

    def verify(self, change: Change, context: Context) -> CheckResult:
        if change.after is not None:  # no Pod is admitted before that account exists
            return ok() if context.exists(Ref(self.side, "ServiceAccount", self.trial, "default")) else not_yet("it has no ServiceAccount yet")
        if not context.exists(change.ref):
            return ok("deleted")
        if _may_end_later(context, self.side):
            return ok("it is being deleted")  # only the app's next trial needs the name, and waits for it
        # One API service that does not answer keeps every namespace. That must not keep the app from moving.
        is_late = context.seconds_since(f"deleted:{self.trial}") > PATIENCE
        return (
            warn(f"namespace {self.trial} is still being deleted")
            if is_late
            else not_yet("it is being deleted", retry_after=_pause(context, self.trial))
        )


class TrialStep(Step):
    """Creates or deletes one object in the namespace of a trial."""

    name_format = "{kind}:{object}"
    verbs: ClassVar[tuple[str, ...]] = ("get", "create", "delete")
    on_rollback = OnRollback.NOTHING  # it ends with the namespace
    trial: str
    object_kind: str
    object: str
    side: Side = field(default="target", kw_only=True)

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, self.object_kind, self.trial, self.object)

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        """A controller can have put its own Secret or ConfigMap into the new namespace."""
        return {MADE_BY_FIELD: context.key} if observed.object is None else {}

    def report_of(self, context: Context, pod: str) -> Mapping[str, Any]:
        """The last line of the probe in a Pod; {} if there is none."""
        records = kube_of(context, self.side).log_records(namespace=self.trial, pod=pod, container=PROBE, lines=2)["records"]
        if records:
            context.forget(f"silent:{pod}")
        return records[-1] if records else {}

    def while_silent(self, context: Context, name: str) -> CheckResult:
        """The result while the probe in a Pod has no report."""
        ref = Ref(self.side, "Pod", self.trial, name)
        pod = context.get(ref).object
        if pod is None or failure_of_pod(pod).text:
            return block(f"{named(ref)} {failure_of_pod(pod).text or 'was deleted'}")
        pending = pending_pod(context, ref)
        waiting = not_yet(str(pending or f"{named(ref)} has not reported yet"), retry_after=_pause(context, name))
        if pending is not None and pending.events.is_pulling and not pending.why:
            context.forget(f"silent:{name}")
            return pending.failure(context) or waiting
        is_over = context.seconds_since(f"silent:{name}") > LONGEST_START
        return given_up(context, ref, f"has not reported in {duration(LONGEST_START)}") if is_over else waiting

    def way_out(self, context: Context) -> str:
        """The sentence about a policy of somebody else that lets the trial out; "" if there is none."""
        for kind in ("NetworkPolicy", "CiliumNetworkPolicy.cilium.io"):
            for policy in filter(lets_out, readable(context, self.side, kind) or ()):
                if policy["metadata"]["namespace"] == self.trial and not value_at(policy, MADE_BY_FIELD):
                    return f"the new namespace has the policy {policy['metadata']['name']}, which allows outgoing connections"
        return ""

    def shortage_in(self, context: Context, pod: str, report: Mapping[str, Any]) -> CheckResult | None:
        """A block if the probe in a Pod has found less than the reserve of the live apps."""
        if not report.get("shortage"):
            return None
        node = value_at(context.get(Ref(self.side, "Pod", self.trial, pod)).object, "spec.nodeName")
        return block(f"node {node} has {report['shortage']}")


class MakeTrialObject(TrialStep):
    """Creates a Service, a claim or the policy for the copies."""

    kind = "trial-object"
    title = Title("Create the trial", undo="Remove the trial")
    spec: Fields

    def sent_only(self, context: Context) -> Fields:
        return {"spec": self.spec}


class CopyIntoTrial(TrialStep):
    """Copies a Secret or a ConfigMap of the app, without the labels and annotations by which GitOps knows its objects."""

    kind = "trial-setting"
    name_format = "{kind}:{object_kind}/{object}"
    title = Title("Create the trial", undo="Remove the trial")
    namespace: str

    def sent_only(self, context: Context) -> Fields:
        return copy_of(Ref(self.side, self.object_kind, self.namespace, self.object), context)


class RemoveFromTrial(TrialStep):
    """Deletes an object. For a Pod, it waits until the containers have ended: once the policy is deleted, nothing isolates them."""

    kind = "trial-removal"
    timeout = 5 * PATIENCE

    @property
    def batch(self) -> str:
        return f"remove:{self.object_kind}"

    def observe(self, ref: Ref, context: Context, *, attempted: bool) -> Observation:
        """`StopTrialPod` may have deleted the object. Then `verify` waits for its end, and says why that does not come."""
        seen = context.get(ref)
        return seen if attempted else replace(seen, deleting=False)

    def desired(self, observed: Observation, context: Context) -> None:
        return None

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return any((change.ref.kind, change.ref.name) == (self.object_kind, self.object) for change in recorded_changes.values())

    def verify(self, change: Change, context: Context) -> CheckResult:
        seen = context.get(change.ref)
        if seen.object is None:
            return ok("deleted")
        may_run = self.object_kind == "Pod" and not is_finished(seen.object)
        if seen.deleting and not may_run and _may_end_later(context, self.side):
            return ok("it is being deleted")
        waiting = not_yet(f"{self.object_kind} {self.object} has not ended", Ref(self.side, self.object_kind, self.trial, ""))
        if self.object_kind == "Pod":
            return unless_never_ended(waiting, context, [change.ref])
        is_late = context.seconds_since(f"ending:{change.ref}") > TO_END  # a claim runs nothing, so it must not keep the app from moving
        return warn(f"{named(change.ref)} is still being deleted") if is_late else waiting


class StopTrialPod(RemoveFromTrial):
    """Deletes a Pod of a trial that has passed. It ends behind the policy while the move goes on."""

    kind = "trial-stop"

    def reason_to_leave(self, context: Context) -> str:
        return "" if TrialResult.required(context.results[JUDGING_STEP]).outcome == PASSED else "its log is still needed"

    def verify(self, change: Change, context: Context) -> CheckResult:
        return ok("it is being deleted")


# ---- the proof ----


class StartProver(TrialStep):
    """Starts the probe before there is a policy. An address that it never reaches would prove nothing later."""

    kind = "trial-prover"
    title = Title("Isolate the trial")
    timeout = 2 * LONGEST_PULL  # `while_silent` ends it
    isolation: Isolation

    def sent_only(self, context: Context) -> Fields:
        return _probe_pod(context, "reach", self.isolation.settings)

    def verify(self, change: Change, context: Context) -> CheckResult:
        report = self.report_of(context, PROVER)
        if not report:
            return self.while_silent(context, PROVER)
        reached = {self.isolation.outside[address] for address in report["reached"]}
        if reached and report["dns"]:
            return ok(f"without a policy, it reaches {listed(sorted(reached))}")
        text = f"even without a policy, the probe does not reach {listed([*self.isolation.outside]) if report['dns'] else 'DNS'}"
        return _for_a_while(context, f"{text}, so it cannot prove that a trial is cut off")


class CutOff(TrialStep):
    """Creates the NetworkPolicy, and waits until the probe reaches only DNS."""

    kind = "trial-policy"
    title = Title("Isolate the trial")
    timeout = 2 * PATIENCE
    isolation: Isolation

    def sent_only(self, context: Context) -> Fields:
        return {"spec": self.isolation.policy}

    def verify(self, change: Change, context: Context) -> CheckResult:
        if way_out := self.way_out(context):
            return block(way_out)
        report = self.report_of(context, PROVER)
        if not report:
            return self.while_silent(context, PROVER)
        return _leak(context, self.side, self.isolation, "the probe", report) or ok("it reaches only DNS")


def _leak(context: Context, side: Side, isolation: Isolation, who: str, report: Mapping[str, Any]) -> CheckResult | None:
    """None: the Pod is cut off, or has not said anything yet."""
    if reached := sorted({isolation.outside[address] for address in report.get("reached", ())}):
        return _for_a_while(context, f"{who} still reaches {listed(reached)}: {CLUSTERS[side]} does not enforce the NetworkPolicy of the trial")
    return None if report.get("dns", True) else _for_a_while(context, f"with the NetworkPolicy of the trial, {who} does not reach DNS")


def _for_a_while(context: Context, problem: str) -> CheckResult:
    """A policy needs some seconds to reach a node."""
    return (
        block(problem)
        if context.seconds_since(problem) > PATIENCE / 2
        else not_yet("the probe tries the network", retry_after=_pause(context, problem))
    )


def _probe_pod(context: Context, command: str, settings: Mapping[str, Any]) -> Fields:
    return placed({"containers": [probe_container(helper_image(context, COPY_IMAGE), command, settings)]}, {})


# ---- the app ----


class StartTrialPod(TrialStep):
    """Creates a Pod of the app. In it, a name such as `db.wiki.svc` leads to the Service of the trial, and not to the real one."""

    kind = "trial-pod"
    title = Title("Start and watch the app")
    labels: Mapping[str, str]
    spec: Fields
    isolation: Isolation
    names: Mapping[str, str]  # [POD.]SERVICE.NAMESPACE → the Service of the trial that stands for it

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        if way_out := self.way_out(context):  # it can have come during the copies
            raise Blocked(way_out)
        return super().desired(observed, context)

    def sent_only(self, context: Context) -> Fields:
        addresses = {service["metadata"]["name"]: service["spec"]["clusterIP"] for service in context.list(self.side, "Service", self.trial)}
        addresses[ITSELF] = "127.0.0.1"
        aliases = [{"ip": addresses[own], "hostnames": [name, f"{name}.svc", f"{name}.svc.cluster.local"]} for name, own in self.names.items()]
        spec = {**self.spec, "hostAliases": [*self.spec.get("hostAliases", ()), *aliases]}
        spec = behind_probe(preferring(spec, self._nodes_of_copies(context)), helper_image(context, COPY_IMAGE), self.isolation.settings)
        return {"metadata.labels": self.labels, "spec": spec, **self._owner(context)}

    def _nodes_of_copies(self, context: Context) -> list[str]:
        """The nodes on which its volumes were filled. One that attaches would need time to reach another node."""
        claims = claims_of({"spec": self.spec})
        filled = (found.filled_on for found in map(FilledCopy.of, context.results.values()) if found)
        return sorted({node for nodes in filled for claim, node in nodes.items() if node and claim in claims})

    def _owner(self, context: Context) -> Fields:
        """GitOps runs on K3s. Argo CD can know its objects by a label that the Pod has too, and prunes those without an owner."""
        if self.side == "target":
            return {}
        namespace = context.get(Ref(self.side, "Namespace", "", self.trial))
        return {OWNERS: [{"apiVersion": "v1", "kind": "Namespace", "name": self.trial, "uid": namespace.uid, "controller": True}]}


class JudgeTrial(TrialStep):
    """Starts the Pod that asks the app, and watches until there is a verdict. The step succeeds with any verdict, which its result has."""

    kind = "trial-verdict"
    name_format = JUDGING_STEP
    title = Title("Start and watch the app")
    timeout = 86_400.0  # `patience` ends it
    isolation: Isolation
    pods: tuple[str, ...]
    places: Mapping[str, Expected]
    needs: tuple[str, ...]
    empty: tuple[str, ...]
    patience: float
    lacks_mounts: bool = False
    start_on_k3s: float = 0.0
    cut_off: str = ""
    left_out: tuple[str, ...] = ()
    old_pods: Mapping[str, str] = field(default_factory=dict)

    def sent_only(self, context: Context) -> Fields:
        return _probe_pod(context, "ask", {"requests": {place: expected.request for place, expected in self.places.items()}})

    def verify(self, change: Change, context: Context) -> CheckResult:
        pods = {name: pod for pod in context.list(self.side, "Pod", self.trial) if (name := pod["metadata"]["name"]) in self.pods}
        if missing := [name for name in self.pods if name not in pods]:
            return block(f"Pod {missing[0]} was deleted")
        reports = {name: self.report_of(context, name) for name in (*pods, ASKER)}
        for name, report in reports.items():
            if danger := self.shortage_in(context, name, report) or _leak(context, self.side, self.isolation, f"Pod {name}", report):
                return danger
        return _lack_of_room(context, self.side, pods) or self._judge(context, pods, reports)

    def _judge(self, context: Context, pods: Mapping[str, Pod], reports: Mapping[str, Mapping[str, Any]]) -> CheckResult:
        for name, pod in pods.items():
            if not reports[name] and not self._mounts_missing_setting(context, pod):  # it waits for a claim or an image of the trial
                return self.while_silent(context, name)
        seconds = context.seconds_since(f"began:{self.name}")
        if not reports[ASKER]:
            return self.while_silent(context, ASKER)
        seen = self._sighting(context, seconds, pods, reports)
        if (result := verdict(seen, self.patience)) is None:
            doubts = [*seen.problems, *seen.saved_addresses]
            pause = _pause(context, "start") if doubts else min(SETTLING - seen.unchanged_for, _LONGEST_PAUSE)
            return not_yet(next(iter(doubts), "it is ready, and is watched for a moment"), None, "the app", retry_after=pause).normal_for(30)
        return (ok if result.outcome == PASSED else warn)(result.outcome, details=result)

    def _mounts_missing_setting(self, context: Context, pod: Pod) -> bool:
        """Whether a Pod waits for a Secret or a ConfigMap, as it would in the move."""
        for kind in ("Secret", "ConfigMap"):
            mounted = settings_of({"volumes": pod["spec"].get("volumes")}, kind)
            if any(not is_optional and not context.exists(Ref(self.side, kind, self.trial, name)) for name, is_optional in mounted):
                return True
        return False

    def _sighting(self, context: Context, seconds: float, pods: Mapping[str, Pod], reports: Mapping[str, Mapping[str, Any]]) -> Sighting:
        answers = reports[ASKER]["answers"]
        restarts = [status["restartCount"] for pod in pods.values() for status in value_at(pod, "status.containerStatuses") or ()]
        changes = [restarts, [condition_of(pod, "Ready") for pod in pods.values()], [answer["since"] for answer in answers.values()]]
        unready = [name for name, pod in pods.items() if not is_ready(pod)]
        too_large = (found.starts_empty for found in map(EmptyCopy.of, context.results.values()) if found)
        calls = [*report.get("calls", ()) for report in reports.values()]
        silent = {name for name in pods if reports[name].get("silent")}
        return Sighting(
            seconds,
            context.seconds_since(f"unchanged:{changes}"),
            unready=[_why_unready(context, Ref(self.side, "Pod", self.trial, name), pods[name]) for name in unready],
            is_hopeless=cannot_start([*pods.values()]),
            answers=[(place, self.places[place], Answer(answer["status"], error=answer.get("error", ""))) for place, answer in answers.items()],
            causes=self._causes(context, answers),
            calls=calls_outside(context, self.trial, calls, self.isolation.outside, self.side),
            needs=self.needs,
            empty=[*self.empty, *too_large],
            start_seconds=None if unready else _start_seconds([*pods.values()], [*reports.values()], context.waited_for_a_person),
            lacks_mounts=self.lacks_mounts,
            fails_alone=silent == {*pods} or any(_fails_alone(pods[name], is_silent=name in silent) for name in unready),
            start_on_k3s=self.start_on_k3s,
            cut_off=self.cut_off,
            was_rejected=any(report.get("rejected") for report in reports.values()),
            is_on_k3s=self.side == "source",
            left_out=self.left_out,
            old_pods=called_old_pods(context, [*report.get("recent", ()) for report in reports.values()], self.old_pods),
        )

    def _causes(self, context: Context, answers: Mapping[str, Mapping[str, Any]]) -> list[str]:
        causes = [explain_refusal(self.places[place].of_route, answer["status"], context, self.side) for place, answer in answers.items()]
        inventory = context.migration.recorded(tried_app(context.subject))
        named = inventory.network_needs.cluster_ips if isinstance(inventory, AppInventory) else {}
        causes += [f"Its settings name {address}, which is Service {service} only outside a trial" for address, service in named.items()]
        if not any(causes) and any(change.ref.kind == CLAIM for change in context.changes.values()):
            causes.append("Its data was copied while it ran, with any lock file or unfinished write")
        return [*dict.fromkeys(filter(None, causes))]


def _lack_of_room(context: Context, side: Side, pods: Mapping[str, Pod]) -> CheckResult | None:
    """A Pod without a node says nothing about the app. In the move it has its priority and its real volumes, and a check of its own."""
    for name, pod in pods.items():
        if has_no_node(pod) or value_at(pod, "status.phase") == "Failed":
            text = f"{CLUSTERS[side]} cannot schedule Pod {name}: {'; '.join(problems_of(pod))}"
            return block(text) if context.seconds_since(f"no-room:{name}") > PATIENCE / 4 else not_yet(text, retry_after=_pause(context, name))
    return None


def _fails_alone(pod: Pod, *, is_silent: bool) -> bool:
    """Whether a program of the Pod cannot run at all, or has failed before the Pod has sent anything to anybody."""
    statuses = [*(value_at(pod, "status.initContainerStatuses") or ()), *(value_at(pod, "status.containerStatuses") or ())]
    return (is_silent and any(problems_of(pod))) or any(value_at(status, "lastState.terminated.exitCode") in _CANNOT_RUN for status in statuses)


def _why_unready(context: Context, ref: Ref, pod: Pod) -> str:
    event = newest_warning(context.systems[ref.system], ref, pod)
    reasons = [*problems_of(pod), *hanging_containers(pod), *([f"its last warning is {event}"] if event else [])]
    return f"Pod {ref.name} is not ready: {'; '.join(reasons) or 'its containers have not started'}"


def _start_seconds(pods: Sequence[Pod], reports: Sequence[Mapping[str, Any]], for_a_person: float) -> float | None:
    """From the moment at which the app could start until it was ready and answered, by the clocks of its nodes. Conditions have whole seconds."""
    beginnings = [float(report["began"]) for report in reports if "began" in report]
    ready = [datetime.fromisoformat(condition_of(pod, "Ready")["lastTransitionTime"]).timestamp() for pod in pods]
    answered = [float(answer["since"]) for report in reports for answer in report.get("answers", {}).values()]
    return max(round(max([*ready, *answered]) - min(beginnings) - for_a_person, 1), 1.0) if beginnings else None
