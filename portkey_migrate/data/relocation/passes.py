"""The passes of the copy between the two folders of a volume."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from portkey_migrate.apps.pods.helper_pods import on_nodes
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY_FIELD
from portkey_migrate.core.cluster.own_pods import COPY_IMAGE, helper_image
from portkey_migrate.core.model import Change, Fields, Observation, Ref
from portkey_migrate.core.model.kept_files import FinishedPass
from portkey_migrate.core.model.results import CheckResult, block, ok, warn
from portkey_migrate.core.sizes import size_text
from portkey_migrate.core.steps import Step
from portkey_migrate.data.copy.copies import LAST, Pass
from portkey_migrate.data.copy.steps import CopyVolume, EndCopy, OfPass
from portkey_migrate.data.relocation.discovery import relocation_of
from portkey_migrate.data.relocation.folders import Age, Folder
from portkey_migrate.data.volumes.claims import CLAIM


def pass_into(folder: Folder, name: str) -> Pass:
    sender = folder.other.claim
    return Pass(sender.namespace, sender.name, "source", name, folder.claim.namespace, within=sender.system)


class _BetweenFolders(OfPass):
    """The fields that a pass within one cluster has in addition. `namespace` and `claim` are those of our claim for the sender's folder."""

    within: str = ""
    receiver_namespace: str = ""
    volume: str = ""  # NAMESPACE/NAME of the app's claim
    into: Age = "new"  # the rollbacks of release 0.4.0 have stored "old", which is part of the names of their rows

    @property
    def label(self) -> str:
        return self.volume

    @property
    def _pass(self) -> Pass:
        return Pass(self.namespace, self.claim, self.sender, self.copy, self.receiver_namespace, self.within)

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return False

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        return ()


def between_folders(step: type[CopyIntoFolder | EndCopyIntoFolder], folder: Folder, name: str) -> Step:
    """The step for one pass into a folder."""
    copy = pass_into(folder, name)
    return step(copy.namespace, copy.claim, "source", name, within=copy.within, receiver_namespace=copy.trial, volume=folder.volume.label)


class CopyIntoFolder(_BetweenFolders, CopyVolume):
    """One pass into the new folder."""

    kind = "copy-into-folder"
    name_format = "copy-{copy}:{into}/{volume}"

    @property
    def effect(self) -> str:
        return "copies:machine" if self.copy == LAST else ""

    def _folder(self, context: Context) -> Folder:
        relocation = relocation_of(context)
        return Folder(relocation, relocation.volume(*self.volume.split("/")), self.into)

    def _claim(self, context: Context) -> Observation:
        return context.get(Ref(self.within, CLAIM, self.namespace, self.claim))

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {MADE_BY_FIELD: context.key}

    def reason_to_leave(self, context: Context) -> str:
        return "the app has this directory already" if self._folder(context).is_in_use(context) else ""

    def sent_only(self, context: Context) -> Fields:
        folder = self._folder(context)
        # The rollback of the app's move looks for the mark.
        request = {"pass": "last", "seal": True, "passes_mark_on": True} if self.copy == LAST else {"pass": "early"}
        return {
            "image": helper_image(context, COPY_IMAGE),
            "source": on_nodes([folder.other.machine]),
            "target": on_nodes([folder.machine]),
            "request": request,
            "reminds": self._is_unheard(context),
        }

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        return ()  # `EndCopyIntoFolder` removes all helpers

    def _result(self, status: Mapping[str, Any], context: Context) -> CheckResult:
        line = status["line"]
        if self.copy == LAST and not line.get("sha256"):
            return block("the pass has ended without a comparison of all files")
        if "lost_acl" in line:
            return block(status["warning"], "name a node whose disk can store them")
        text = f"{line['entries']} files and directories, {size_text(line['bytes'])}, {size_text(line.get('sent_bytes', 0))} sent"
        found = FinishedPass(line.get("sha256"), line.get("seconds"))
        return warn(f"{text}. {status['warning']}", details=found) if status["warning"] else ok(text, details=found)

    def _remedy(self, reason: str, change: Change, context: Context) -> str:
        return f". Free some disk space on {self._folder(context).machine}" if reason == "no-room" else ""


class EndCopyIntoFolder(_BetweenFolders, EndCopy):
    """Deletes the helpers of the passes into a folder."""

    kind = "end-copy-into-folder"
    name_format = "end-copy:{into}/{volume}"

    def verify(self, change: Change, context: Context) -> CheckResult:
        """The two Pods are in one cluster, so that does not tell in which namespace to wait."""
        result = super().verify(change, context)
        if result.passes:
            return result
        left = next(filter(context.exists, map(self._pass.pod, self._pass.sides())), None)
        return result.changed(watch=replace(left, name="") if left else None)
