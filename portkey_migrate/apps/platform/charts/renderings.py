"""The objects that one command of the plan would install, and which of their fields the chart generates or the plan overrides."""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property

from portkey_migrate.apps.platform.charts.fields import Path, differing_fields
from portkey_migrate.apps.platform.installation import commands_of
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import SendRefused
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.tasks import Words
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.systems import helm
from portkey_migrate.systems.kube import kube_of
from portkey_migrate.systems.rendered_charts import RenderedObject

#: The path of a difference that is a whole object.
WHOLE: Path = ()
Difference = tuple[ObjectKey, Path]


@dataclass
class Rendering:
    """The operator must have confirmed `command`, because Helm runs for it."""

    task: str
    command: Words
    context: Context

    @cached_property
    def installation(self) -> helm.Installation:
        (installation,) = helm.installations([self.command])
        return installation

    @cached_property
    def objects(self) -> Mapping[ObjectKey, RenderedObject]:
        return self._rendered(self.installation, again=False)

    @cached_property
    def owned(self) -> Mapping[ObjectKey, Object]:
        return _owned(self.objects)

    def generated(self) -> set[Difference]:
        """What a second rendering has in another way."""
        return set(differences(self.owned, _owned(self._rendered(self.installation, again=True))))

    def overridden(self) -> set[Difference]:
        """What differs without the values that the command sets. If the chart refuses to do without all of them, each is left out in turn."""
        settings = self.installation.settings
        try:
            return self._without(*settings) if settings else set()
        except SendRefused:
            found: set[Difference] = set()
        for setting in settings:
            with suppress(SendRefused):
                found |= self._without(setting)
        return found

    def _without(self, *settings: Words) -> set[Difference]:
        return set(differences(self.owned, _owned(self._rendered(self.installation.without(settings), again=True))))

    def _rendered(self, installation: helm.Installation, *, again: bool) -> dict[ObjectKey, RenderedObject]:
        kubernetes = self.context.plan.target.facts.get("kubernetes", "")
        command = installation.words if again else self.command
        return {self._key(found.manifest): found for found in commands_of(self.context).rendered(self.task, command, kubernetes, again=again)}

    def _key(self, manifest: Object) -> ObjectKey:
        """A chart can leave out the namespace, or give one to an object of the whole cluster."""
        key = ObjectKey.of(manifest)
        is_namespaced = kube_of(self.context, "source").catalog.described(key.kind).namespaced
        return ObjectKey(key.kind, (key.namespace or self.installation.key.namespace) if is_namespaced else "", str(key.name))


def differences(first: Mapping[ObjectKey, Object], second: Mapping[ObjectKey, Object]) -> Iterator[Difference]:
    yield from ((key, WHOLE) for key in first.keys() ^ second.keys())
    for key in first.keys() & second.keys():
        yield from ((key, path) for path in differing_fields(first[key], second[key]))


def _owned(objects: Mapping[ObjectKey, RenderedObject]) -> dict[ObjectKey, Object]:
    return {key: found.manifest for key, found in objects.items() if found.is_owned}
