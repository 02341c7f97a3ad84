"""An error as `migrate` prints it."""

from portkey_migrate.commands.report.drawing.formats import render
from portkey_migrate.commands.report.failures import Failure


def screen_of(error, terminal, *, tz=None):
    return render(Failure(error, tz=tz), "table", terminal)
