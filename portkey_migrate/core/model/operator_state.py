"""What a move or a task records about the objects in which unknown operators keep their state. It has only names."""

from dataclasses import dataclass


@dataclass(frozen=True)
class OperatorState:
    """Each object is named as "KIND/namespace/name"."""

    owned: tuple[tuple[str, str], ...] = ()  # a Secret or a ConfigMap, and one of its owners
    with_status: tuple[str, ...] = ()  # the custom resources whose `status` has fields to carry

    def __bool__(self) -> bool:
        return bool(self.owned or self.with_status)

    @property
    def settings(self) -> list[str]:
        """The Secrets and ConfigMaps, each once."""
        return [*dict.fromkeys(setting for setting, _ in self.owned)]
