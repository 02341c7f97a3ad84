"""All methods: the ways in which an app is moved, a machine gets Talos, or a task is done."""

from dataclasses import replace

from portkey_migrate.apps.gitops.argocd.copies import COPY_APPLICATIONS_TASK
from portkey_migrate.apps.gitops.takeover import TAKEOVER_TASK
from portkey_migrate.apps.platform.copy.last_task import COPY_WHAT_ACTS_OUTSIDE_TASK
from portkey_migrate.apps.platform.copy.task import COPY_HELM_RELEASES_TASK, COPY_PLATFORM_TASK
from portkey_migrate.apps.platform.installation import DOWNLOAD_CHARTS_TASK
from portkey_migrate.apps.platform.seed import SEED_TASKS
from portkey_migrate.apps.platform.temporary_values import REMOVE_ZERO_REPLICAS_TASK
from portkey_migrate.core.model.tasks import ALL_AT_ONCE, CLOSE_ROUTES, REFRESH
from portkey_migrate.core.recipes import Method
from portkey_migrate.data.relocation.recipe import RELOCATION_TASK
from portkey_migrate.data.volumes.storage_test import STORAGE_TEST_TASKS
from portkey_migrate.machines.etcd_snapshots import ETCD_SNAPSHOT_TASKS
from portkey_migrate.machines.k3s.disks import FREE_DISKS_TASK
from portkey_migrate.machines.k3s.reboots import PAUSE_REBOOTS_TASK
from portkey_migrate.machines.proxmox.snapshots import VM_SNAPSHOTS_TASK
from portkey_migrate.machines.recipes import CONVERT, CONVERT_STOPPED, CREATE
from portkey_migrate.machines.talos.steps import BOOTSTRAP_TASK
from portkey_migrate.moves.earlier_releases.recipes import for_every_release
from portkey_migrate.moves.recipes.adopted import ADOPTION
from portkey_migrate.moves.recipes.all_at_once import ALL_AT_ONCE_TASKS, at_once
from portkey_migrate.moves.recipes.finish import FINISH_TASK
from portkey_migrate.moves.recipes.own_tasks import OWN_TASKS
from portkey_migrate.moves.recipes.stateless import STATELESS
from portkey_migrate.moves.recipes.stop_and_start import STOPPING_METHODS
from portkey_migrate.moves.trial.recipe import TRIAL_TASK
from portkey_migrate.traffic.acme.task import CERTIFICATES_TASK
from portkey_migrate.traffic.addresses.ingress_address import INGRESS_ADDRESS_TASK
from portkey_migrate.traffic.dns import NAMES_TASK

_OF_APPS = (STATELESS, *STOPPING_METHODS)
_OF_NODES = (CONVERT, CONVERT_STOPPED, CREATE)
_OF_TASKS = (
    *OWN_TASKS,
    VM_SNAPSHOTS_TASK,
    *ETCD_SNAPSHOT_TASKS,
    PAUSE_REBOOTS_TASK,
    DOWNLOAD_CHARTS_TASK,
    *ALL_AT_ONCE_TASKS,
    BOOTSTRAP_TASK,
    *SEED_TASKS,
    COPY_PLATFORM_TASK,
    COPY_HELM_RELEASES_TASK,
    COPY_WHAT_ACTS_OUTSIDE_TASK,
    CERTIFICATES_TASK,
    *STORAGE_TEST_TASKS,
    COPY_APPLICATIONS_TASK,
    REMOVE_ZERO_REPLICAS_TASK,
    TAKEOVER_TASK,
    INGRESS_ADDRESS_TASK,
    NAMES_TASK,
    RELOCATION_TASK,
    FREE_DISKS_TASK,
)
#: The methods that a plan can name. Those for apps have the rolling strategy.
METHODS = {method.name: method for method in sorted((*_OF_APPS, *_OF_NODES, *_OF_TASKS), key=lambda method: method.name)}
_REFRESH = replace(FINISH_TASK, name=REFRESH, forward=lambda *_: {"done": []}, words={"moves": "updates the relays", "back": "not needed"})
_CLOSE_ROUTES = replace(_REFRESH, name=CLOSE_ROUTES, words={"moves": "closes or opens routes on Talos", "back": "not needed"})
#: The methods that a command records, and that no plan can name.
_OF_COMMANDS = {method.name: method for method in (ADOPTION, FINISH_TASK, _REFRESH, _CLOSE_ROUTES, TRIAL_TASK)}


def method_for(name: str, strategy: str) -> Method | None:
    """A method as a strategy runs it; None if this version has none of that name."""
    if name in _OF_COMMANDS:
        return _OF_COMMANDS[name]
    method = METHODS.get(name)
    if method is None or method.kind != "app":
        return method
    return for_every_release(at_once(method) if strategy == ALL_AT_ONCE else method)
