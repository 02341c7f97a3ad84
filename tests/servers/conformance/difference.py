"""Runs a script on the real server and on the lab, and finds the first response that differs."""

from typing import NamedTuple

from tests.servers.conformance.comparison import Result, differences
from tests.servers.conformance.runners import Lab, Real, new_namespace
from tests.servers.conformance.script import Script


class Difference(NamedTuple):
    """The first difference between the two servers."""

    script: Script
    step: int  # after the last step: the events of a watch
    lines: tuple[str, ...]

    @property
    def text(self) -> str:
        """The script, and the step with the difference."""
        request = self.script.steps[self.step].text if self.step < len(self.script.steps) else "the events of the watches"
        return "\n".join((f"# {self.script.name}", self.script.text, "# difference at", request, *(f"    {line}" for line in self.lines[:12])))


def compare(script: Script, real: list[Result], lab: list[Result], space: str) -> Difference | None:
    for number, (real_result, lab_result) in enumerate(zip(real, lab, strict=False)):
        # With controllers, the number of their writes before a request depends on the timing.
        lab_value, real_value = (lab_result.settled, real_result.settled) if script.controllers else (lab_result, real_result)
        if lab_value != real_value:
            lines = differences(real_value._asdict(), lab_value._asdict())
            return Difference(script, number, tuple(line.replace(space, "{ns}") for line in lines))
    if len(real) != len(lab):
        return Difference(script, len(script.steps), (f": real server: {len(real)} results, lab: {len(lab)}",))
    return None


def find_difference(script: Script, real: Real) -> Difference | None:
    """Run a script on both servers."""
    namespace = new_namespace()
    lab = Lab(script, namespace).run(script)
    return compare(script, real.run(script, namespace, lab), lab, namespace)
