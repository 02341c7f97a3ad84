"""Names in the clusters: of the objects and annotations that `migrate` creates, and of products."""

import hashlib
import re
from collections.abc import Iterable, Mapping
from typing import Any

from portkey_migrate.core.model import Change, Fields, Ref, escape_key, value_at

# In the namespace of an app. `of_app` adds the app's name to it.
FENCE = "pm-fence"  # both sides: the admission policy or the ResourceQuota that blocks Pod starts

OPEN_FENCE, CLOSED_FENCE = "open", "closed"  # values of `fence_label`
FENCE_ON, FENCE_OFF = "0", "1M"  # values of `hard.pods`. "1M" means no limit; the API server would change "1000000" to "1M"
#: The scope of a quota that counts only Pods without a deadline. The helper Pods have one, and those of a Deployment or StatefulSet cannot.
WITHOUT_HELPER_PODS: Fields = {"spec.scopeSelector": {"matchExpressions": [{"scopeName": "NotTerminating", "operator": "Exists"}]}}

MADE_BY = "portkey-migrate.io/made-by"  # annotation on every object that a move creates; the value is the key of the transition
MARK = "portkey-migrate.io/mark"  # annotation that changes an object's version, so that a delayed duplicate of a request fails
LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"  # `kubectl apply` keeps the whole manifest in it, with the values of a Secret
COPY_LABEL = "portkey-migrate.io/copy"  # of the Pods that copy a volume, and of placeholders, which also name claims of the app

OWN_NAMESPACE = "kube-system"  # of the Lease and the copy of the journal: each cluster has it, and no rollback deletes it
LEASE = "portkey-migrate"  # both sides
JOURNAL_SECRET = "portkey-migrate-journal"  # noqa: S105 (the name of the first Secret with the copy of the journal, on both sides)

ARGOCD = "argocd"  # its name in the plan
FLUX = "flux"  # its name in the plan
DNS_PORT = 53
LOCAL_PATH = "local-path"
CEPH_RBD = "ceph-rbd"  # Ceph's block storage through ceph-csi: its name in the plan
ROOK_MONITORS = "rook-ceph-mon-endpoints"  # the ConfigMap with the addresses of the monitors, in Rook's namespace
ROOK_CSI_SECRETS = "rook-csi-"  # how the names of the Secrets begin that Rook gives to the CSI driver
AUTOMATED = "spec.syncPolicy.automated"  # of an Application; absent: its sync is not automatic

KURED_LOCK = "weave.works/kured-node-lock"  # annotation on kured's DaemonSet; while it exists, kured reboots no node
#: systemd timers that install updates, and can restart services or the machine.
UPDATE_TIMERS = (
    "dnf-automatic.timer",
    "dnf-automatic-install.timer",
    "dnf5-automatic.timer",
    "apt-daily-upgrade.timer",
    "transactional-update.timer",
)

_LONGEST_OWN_NAME = 40  # with `pm-closed-` and a digest, the name of a Service stays below 64 characters
_KEY = re.compile(r"pm-[0-9a-f]{4}-\d+")  # a transition's key

ACCOUNT_TOKEN = "kubernetes.io/service-account-token"  # noqa: S105 (the type of a Secret)
MADE_BY_FIELD = f"metadata.annotations.{escape_key(MADE_BY)}"
MARK_FIELD = f"metadata.annotations.{escape_key(MARK)}"


def own_name(app: str) -> str:
    """The name of an app as a part of the name of a Service or a label. Traefik would shorten a repeated hyphen."""
    plain = re.sub(r"[^a-z0-9]+", "-", app.lower())[:_LONGEST_OWN_NAME].strip("-")
    return app if plain == app else f"{plain}-{hashlib.sha256(app.encode()).hexdigest()[:8]}".lstrip("-")


def of_app(name: str, own_name: str) -> str:
    """The name of an object that each app of a namespace needs for itself. In moves of earlier releases, `own_name` is empty."""
    return f"{name}-{own_name}" if own_name else name


def is_copy_pod(pod: Mapping[str, Any]) -> bool:
    """Whether a Pod belongs to the copy of a volume. It waits between the passes, and only writes to a volume that no app uses."""
    metadata = pod["metadata"]
    return COPY_LABEL in (metadata.get("labels") or {}) and MADE_BY in (metadata.get("annotations") or {})


def fence_label(own_name: str) -> str:
    """The label of a namespace that opens and closes the fence of an app."""
    return f"portkey-migrate.io/fence-{own_name}"


def fence_stamp(side: str, own_name: str) -> str:
    """The annotation of a fence that names the transition which has closed it on K3s, or has opened it on Talos."""
    return f"portkey-migrate.io/{'closed' if side == 'source' else 'opened'}-{own_name}"


def fence_policy_name(own_name: str, namespace: str) -> str:
    """The name of the policy and of its binding, which are not in a namespace."""
    return f"{of_app(FENCE, own_name)}.{namespace}"


def identifying_fields(undo: Change) -> Fields:
    """The fields that identify our object for a DELETE if its UID is unknown, because the reply to the create request was lost."""
    created = undo.before or {}
    return undo.sent_only or {path: value for path, value in created.items() if path == MADE_BY_FIELD} or created


def has_annotations(ref: Ref) -> bool:
    """Whether the object belongs to a cluster, and not to Proxmox, Ceph or a machine."""
    return ref.system in ("source", "target")


def quota_key(resource: str) -> str:
    """The key of a ResourceQuota for the number of objects of a kind: `count/deployments.apps` (kubernetes.io, "Resource Quotas")."""
    return f"count/{resource}"


def own_snapshots(names: Iterable[str]) -> list[str]:
    """The names of snapshots that `migrate` created."""
    return [name for name in names if is_key(name)]


def is_key(text: str) -> bool:
    """Whether it is the key of a transition."""
    return bool(_KEY.fullmatch(text))


def key_prefix(lineage: str) -> str:
    """How the keys of the journal with this lineage begin."""
    return f"pm-{lineage[:4]}"


def transition_number(key: str) -> int:
    return int(key.rpartition("-")[2])


def lineage_of(key: str) -> str:
    """The part of a key that identifies its journal."""
    return key.rsplit("-", 1)[0]


def is_kured(daemon_set: Mapping[str, Any]) -> bool:
    """Whether this DaemonSet is kured, which reboots nodes after updates. It can be in any namespace."""
    return "kured" in daemon_set["metadata"]["name"]


def is_default_class(storage_class: Mapping[str, Any]) -> bool:
    """Whether claims that name no StorageClass get this one."""
    return bool(value_at(storage_class, r"metadata.annotations.storageclass\.kubernetes\.io/is-default-class") == "true")


# ---- entrances and relays (docs/reference/traffic.md) ----

ENTRANCE = "pm-entrance"  # both sides: the namespace of the entrance, and its Deployment, Service and Secret
AUTHORITY = "pm-authority"  # source, in that namespace: the Secret that signs the certificates of entrances and relays
RELAY_PRIORITY = "pm-relay"  # the PriorityClass of relays on a cluster whose fences are quotas
DETOUR = f"{ENTRANCE}-detour"  # the second Service of an entrance
ENTRANCE_LABEL = "portkey-migrate.io/entrance"  # of the Pods of an entrance
RELAY_LABEL = "portkey-migrate.io/relay"  # of the Pods of a relay; the value is `Relay.name`
RELAY_STATE_LABEL = "portkey-migrate.io/relay-state"  # of the same Pods: `active` or `standby`
CLOSED_LABEL = "portkey-migrate.io/closed"  # no Pod has it, so a Service that asks for it leads nowhere
#: Of a copy of a Service or a policy on Talos that the move of its own app has not taken over yet.
STAND_IN_FIELD = r"metadata.annotations.portkey-migrate\.io/stand-in"
#: Of such a policy: a digest of what it said when it was copied.
COPIED_RULES_FIELD = r"metadata.annotations.portkey-migrate\.io/copied-rules"
NOT_A_RELAY = {"key": RELAY_LABEL, "operator": "DoesNotExist"}  # for a LabelSelector


def relay_name(name: str) -> str:
    """The name of the ReplicaSet and the Secret of a relay."""
    return f"pm-relay-{name}"


def to_name(name: str) -> str:
    """The name of the Service to which an entrance connects a relay."""
    return f"pm-to-{name}"


def is_relay(pod: Mapping[str, Any]) -> bool:
    """Whether a Pod is a relay. It can have all labels of an app, but is no part of it."""
    return RELAY_LABEL in (pod["metadata"].get("labels") or {})
