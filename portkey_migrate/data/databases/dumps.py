"""Saves a dump of a database on the operator's machine and tries to restore it, while the app still runs on the source."""

import hashlib
from collections.abc import Sequence
from typing import ClassVar

from portkey_migrate.apps.pods.helper_pods import trial
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY_FIELD
from portkey_migrate.core.cluster.programs import running_programs
from portkey_migrate.core.model import Change, Fields, Observation, Ref, value_at
from portkey_migrate.core.model.results import CheckResult, ok
from portkey_migrate.core.sizes import size_text
from portkey_migrate.core.steps import OnRollback, Step
from portkey_migrate.core.titles import Title
from portkey_migrate.data.databases.servers import DUMP, SYSTEM, TRIAL, TRIAL_TIMEOUT, place_of

_FOLDER = "/portkey-migrate-trial"


class DumpDatabase(Step):
    """Saves one complete dump. It is a copy for emergencies: the move itself does not use it."""

    kind = "dump-database"
    name_format = "dump:source/{member}/{container}"
    title = Title("Back up on K3s", quotes=True)
    on_rollback = OnRollback.STAYS
    verbs: ClassVar[tuple[str, ...]] = ()
    timeout = 3600.0
    namespace: str
    member: str
    container: str

    def ref(self, context: Context) -> Ref:
        return Ref(SYSTEM, DUMP, "", f"{context.key}-{self.member.replace('/', '-')}-{self.container}.sql")

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {"complete": True}

    def sent_only(self, context: Context) -> Fields:
        return place_of(context, "source", self.member, self.container)

    def verify(self, change: Change, context: Context) -> CheckResult:
        result = super().verify(change, context)
        return ok(self._summary(change.ref, context)) if result.passes and change.after is not None else result

    def _summary(self, file: Ref, context: Context) -> str:
        size = value_at(context.get(file).object, "bytes") or 0
        return f"{size_text(size)} in {file.name}, in the directory that `database-dumps` names"


class TryDump(DumpDatabase):
    """Restores the dump into a new server, in a Pod with the database's image. Its undo deletes a Pod that an interruption has left."""

    kind = "try-dump"
    name_format = "try-dump:source/{member}/{container}"
    title = Title("Back up on K3s")
    timeout = TRIAL_TIMEOUT
    on_rollback = OnRollback.REMOVE_HELPER

    def ref(self, context: Context) -> Ref:
        return Ref(SYSTEM, TRIAL, "", f"{super().ref(context).name}.restored")

    def _summary(self, file: Ref, context: Context) -> str:
        return "a new server has restored the dump"

    def _pod(self) -> Ref:
        return Ref("source", "Pod", self.namespace, f"pm-try-dump-{hashlib.sha256(self.name.encode()).hexdigest()[:8]}")

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        return [(verb, self._pod()) for verb in ("get", "create", "delete")]

    def sent_only(self, context: Context) -> Fields:
        place = super().sent_only(context)
        server = context.get(Ref("source", "Pod", self.namespace, place["pod"])).object
        images = {program.name: program.image for program in running_programs(value_at(server, "spec") or {})}
        container = {
            "name": "trial",
            "image": images.get(self.container, ""),
            "imagePullPolicy": "IfNotPresent",
            "command": ["sleep", str(int(TRIAL_TIMEOUT))],
            "env": [{"name": "TRIAL_FOLDER", "value": _FOLDER}],
            "resources": {"requests": {"cpu": "10m", "memory": "128Mi"}},
        }
        content = {
            MADE_BY_FIELD: context.key,
            # The node of the server has its image, whatever a tag names today.
            **{path: value for path in ("spec.nodeName", "spec.tolerations", "spec.imagePullSecrets") if (value := value_at(server, path))},
            **trial(container, {"name": "trial", "emptyDir": {}}, _FOLDER),
        }
        return {**place, "dump": super().ref(context).name, "trial_pod": self._pod().name, "trial_content": content}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        return (Change(self._pod(), {MADE_BY_FIELD: context.key}, None),)
