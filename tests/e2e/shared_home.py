"""One home and one `migrate init` for several tests of a file, which use different apps of it or leave an app as they found it.

The file's fixture holds the shared clusters until the file ends. So the tests with `case` stand above it.
"""

from tests.e2e.case import CASES

#: The settings of an app that gets no stand-in when another one is prepared, so that its test finds nothing of it on Talos.
NOT_CALLED = {"called": False}


def apply_renamed(case, app, name):
    """Applies the manifest of an app to K3s under another name."""
    case.source.kubectl("apply", "--filename=-", stdin=(CASES / f"{app}.yaml").read_text().replace(app, name))


def start_users_of(case, *apps):
    """From now on only these apps have users, and the faults of earlier tests are forgotten."""
    case.stop_users()
    case.reports.faults.clear()
    case.site.set_addresses([f"{app}.home.arpa" for app in apps], case.source.machine.address)
    case.start_users({f"http://{app}.home.arpa/": app for app in apps})
