"""What the steps share that change the Pod template of a workload on Talos."""

from __future__ import annotations

from dataclasses import dataclass

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import Ref
from portkey_migrate.core.steps import Step


@dataclass(frozen=True)
class TargetWorkloadStep(Step):
    """A step whose object is one workload on Talos."""

    workload: str  # its kind
    namespace: str
    member: str

    @property
    def name(self) -> str:
        return f"{self.kind}:target/{self.workload}/{self.namespace}/{self.member}"

    def ref(self, context: Context) -> Ref:
        return Ref("target", self.workload, self.namespace, self.member)
