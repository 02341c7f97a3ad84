"""One migration that all tests of a file share. Each test runs at each of its stages, so a further question costs no further move."""

from collections.abc import Callable
from dataclasses import dataclass, field


@dataclass(frozen=True)
class Stage:
    name: str
    reach: Callable  # takes the case from the stage before to this one, and returns what `migrate` printed
    nodes: dict = field(default_factory=dict)  # where each app must run now
    routes_on_talos: tuple = ()  # the apps that users can also reach at the address of Talos

    def __str__(self):
        return self.name


def commands(*lines):
    """A way to reach a stage: these commands of `migrate`, each with exit status 0."""
    return lambda case: " ".join(case.migrate(f"{line} -y") for line in lines)


class Journey:
    def __init__(self, case, stages):
        self.case, self._stages = case, stages
        self.printed = {}  # by the name of each stage that was reached
        self._begun = set()

    def go_to(self, wanted):
        """Passes through all stages up to this one, also if no test of them was selected."""
        for stage in self._stages[: self._stages.index(wanted) + 1]:
            if stage.name not in self._begun:
                self._begun.add(stage.name)
                self.printed[stage.name] = stage.reach(self.case)
            assert stage.name in self.printed, f"the stage {stage.name} was not reached"
        return wanted

    def addresses(self, stage, app):
        """The addresses at which the app's routes must answer."""
        return [cluster.machine.address for cluster in self.case.clusters if cluster is self.case.source or app in stage.routes_on_talos]
