"""The repetition of a task that copies. The printed roles do not allow that of `copy-platform`."""

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.hints import Fix, arguments
from portkey_migrate.core.model import Task
from portkey_migrate.core.model.tasks import COPY_PLATFORM
from portkey_migrate.systems.kube import kube_of

REPEAT = Fix(to_copy=f"migrate advance task {COPY_PLATFORM}")
AS_ADMINISTRATOR = "go on with an administrator's kubeconfig for both clusters, and keep it until K3s has ended"


def repetition_of(task: Task) -> Fix:
    return Fix(to_copy=f"migrate advance {arguments(f'task/{task.name}')}")


def may_repeat(context: Context) -> bool:
    return kube_of(context, "target").can_i(verb="create", kind="CustomResourceDefinition")["allowed"]


def how_to_repeat(context: Context, *before: Fix) -> list[Fix]:
    """`before`: what has to be done first, with the same permissions."""
    if context.has_target and not may_repeat(context):
        return [Fix(AS_ADMINISTRATOR), *before, REPEAT]
    return [*before, REPEAT]
