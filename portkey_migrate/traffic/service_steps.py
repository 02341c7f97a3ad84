"""The bases of the steps that are for one Service, and that are named after it."""

from typing import ClassVar

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import Ref, Side
from portkey_migrate.core.steps import Step


class OfService(Step):
    """A step that a recipe can have for either cluster."""

    name_format = "{kind}:{side}/{namespace}/{service}"
    side: Side
    namespace: str
    service: str

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, "Service", self.namespace, self.service)


class OfServiceOnOneSide(Step):
    """A step whose kind says on which cluster it is."""

    name_format = "{kind}:{side}/{namespace}/{service}"
    side: ClassVar[Side] = "target"
    namespace: str
    service: str

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, "Service", self.namespace, self.service)
