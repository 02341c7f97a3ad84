"""The order of a trial. It is a task that no plan names: `done` while it runs, and rolled back to remove it."""

from __future__ import annotations

from portkey_migrate.core.cluster.names import own_name
from portkey_migrate.core.items import Item, Recipe, Undo
from portkey_migrate.core.model import Fields, Task
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.tasks import CopiedObjects
from portkey_migrate.core.model.trials import TRIAL, tried_app
from portkey_migrate.core.recipes import Method
from portkey_migrate.data.copy.copies import FIRST, TIMED
from portkey_migrate.moves.trial.calls import declared_ports, target_ports
from portkey_migrate.moves.trial.draft import Draft, with_address
from portkey_migrate.moves.trial.pods import POD_NAME, AppPod
from portkey_migrate.moves.trial.steps import (
    ASKER,
    ITSELF,
    PROVER,
    CopyIntoTrial,
    CutOff,
    JudgeTrial,
    MakeTrialNamespace,
    MakeTrialObject,
    RemoveFromTrial,
    StartProver,
    StartTrialPod,
)
from portkey_migrate.moves.trial.volumes import CLAIM, CopyForTrial, DiscardWithClaim, EndTrialCopy, claim_of_copy


def namespace_of(app_id: str) -> str:
    return f"pm-try-{own_name(app_id.partition('/')[2])}"


def forward(draft: Draft) -> list[Item]:
    """The copies come before the policy, which would keep their senders out."""
    trial, isolation = draft.namespace, draft.isolation
    with_ports = {key: with_address(key, draft.services) for key, spec in draft.services.items() if spec["ports"]}
    services = {name: {**draft.services[key], "clusterIP": ""} for key, name in with_ports.items()}
    services |= {key.name: dict(spec) for key, spec in draft.services.items()}
    names = {f"{key.name}.{key.namespace}": name for key, name in with_ports.items()}
    for number, pod in enumerate(draft.pods):
        if len(draft.pods) > 1 and pod.full_name and (service := _service_of(pod, draft))["ports"]:
            names[pod.full_name] = f"pm-pod-{number}"
            services[names[pod.full_name]] = dict(service)
    pods = tuple(pod.name for pod in draft.pods)
    return [
        MakeTrialNamespace(trial),
        *(CopyIntoTrial(trial, key.kind, key.name, key.namespace) for key in draft.settings),
        *(MakeTrialObject(trial, "Service", name, spec) for name, spec in services.items()),
        *(MakeTrialObject(trial, CLAIM, copy.claim, copy.spec) for copy in draft.copies),
        *(
            CopyForTrial(copy.volume.namespace, copy.volume.claim, "source", name, qualified=True, trial=trial, limit=draft.limit, place=copy.place)
            for name in (FIRST, TIMED)
            for copy in draft.copies
        ),
        *(_end_copy(copy.volume.namespace, copy.volume.claim, trial) for copy in draft.copies),
        StartProver(trial, "Pod", PROVER, isolation),
        CutOff(trial, "NetworkPolicy", "pm-cut-off", isolation),
        *(StartTrialPod(trial, "Pod", pod.name, pod.labels, pod.spec, isolation, names | _own_name(pod)) for pod in draft.pods),
        JudgeTrial(
            trial,
            "Pod",
            ASKER,
            isolation,
            pods,
            draft.places,
            draft.needs,
            draft.empty,
            draft.patience,
            draft.lacks_mounts,
            draft.start_on_k3s,
            draft.cut_off,
        ),
        *(RemoveFromTrial(trial, "Pod", name) for name in (PROVER, ASKER)),
    ]


def _service_of(pod: AppPod, draft: Draft) -> Fields:
    """The Service to which the full name of a Pod leads. The Pod's own address is not known yet when the others are created."""
    ports = {(port["containerPort"], port.get("protocol", "TCP")) for port in declared_ports(pod.spec)}
    for service in draft.services.values():
        ports |= {(number, "TCP") for number in target_ports(service, pod.spec)}
    return {
        "selector": {POD_NAME: pod.name},
        "publishNotReadyAddresses": True,
        "ports": [{"name": f"{protocol.lower()}-{number}", "port": number, "protocol": protocol} for number, protocol in sorted(ports)],
    }


def _own_name(pod: AppPod) -> dict[str, str]:
    """A server can listen at its own name, which it could not do at the address of a Service."""
    return {pod.full_name: ITSELF} if pod.full_name else {}


def inventory_for_removal(draft: Draft) -> CopiedObjects:
    """The Pods of the trial, and the claims of the app that it copies."""
    pods = (ObjectKey("Pod", draft.namespace, name) for name in (*(pod.name for pod in draft.pods), PROVER, ASKER))
    claims = (ObjectKey(CLAIM, copy.volume.namespace, copy.volume.claim) for copy in draft.copies)
    return CopiedObjects(tuple(map(str, (*pods, *claims))))


def _back(task: Task, inventory: CopiedObjects | None) -> Recipe:
    trial, keys = namespace_of(tried_app(f"task/{task.name}")), [*map(ObjectKey.parse, inventory.objects if inventory else ())]
    copies = {key: claim_of_copy(key.namespace, key.name, trial) for key in keys if key.kind == CLAIM}
    return {
        "todo": [
            *(RemoveFromTrial(trial, key.kind, key.name) for key in keys if key.kind == "Pod"),
            *(_end_copy(key.namespace, key.name, trial) for key in copies),
            *(DiscardWithClaim(trial, claim) for claim in copies.values()),
            *(RemoveFromTrial(trial, CLAIM, claim) for claim in copies.values()),
            Undo(MakeTrialNamespace(trial)),
        ]
    }


def _end_copy(namespace: str, claim: str, trial: str) -> EndTrialCopy:
    return EndTrialCopy(namespace, claim, "source", FIRST, qualified=True, trial=trial)


#: Its steps forward come from a `Draft`, which `triggers/trial.py` has.
TRIAL_TASK = Method(TRIAL, lambda *_: {"done": []}, _back, words={"moves": "tries an app on Talos", "back": "removes the trial"}, kind="task")
