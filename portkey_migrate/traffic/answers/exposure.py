"""The refusal for an app that admits a client which K3s kept out (docs/reference/traffic.md#a-route-without-its-login)."""

from collections.abc import Collection, Iterator, Sequence
from fnmatch import fnmatchcase

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.findings import accepts, judged
from portkey_migrate.core.hints import Fix, arguments
from portkey_migrate.core.model import AppInventory
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, Marks, block, ok
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.traffic.answers.record import Comparison, Difference, Severity, WorstDifference, keeps_out


@check(
    real_case="test_answers.py::test_app_behind_a_login_moves_only_if_it_answers_alike",
    when="moving",
    reads=("target",),
    sources="facts/traefik#middlewares",
)
def routes_keep_their_logins(context: Context) -> CheckResult:
    """Talos still keeps out a client without a login wherever K3s did."""
    comparison = Comparison(context, inventory_of(context), context.subject, addresses_as_now=True, with_accepted=True)
    places = [place for place in (*comparison.places, *comparison.plain_http) if keeps_out(place, comparison.before(place))]
    found = comparison.send("routes-keep-their-logins", comparison.at_addresses("target", places), ())
    return refusal_of_exposure(context, found) or ok("Talos was not seen to admit a client that K3s kept out", cluster="target")


def refusal_of_exposure(context: Context, found: Sequence[Difference]) -> CheckResult | None:
    """None if none of the differences is an exposure. `migrate advance` closes the routes that the result names."""
    exposed = [difference for difference in found if difference.severity is Severity.EXPOSED]
    if not exposed:
        return None
    hosts = {difference.host_on_talos for difference in exposed if not accepts(context.plan, difference.lost_login(context.subject))}
    routes = [*map(str, routes_at(inventory_of(context), hosts))]
    fixes = [*dict.fromkeys(difference.remedy for difference in exposed[:3]), *(_how_to_close(context) if routes else ())]
    values: Marks = {
        "value": exposed[0].now,
        "threshold": exposed[0].before,
        "details": WorstDifference(Severity.EXPOSED.name),
        "open_routes": routes,
    }
    refusal = block(listed([difference.text for difference in exposed], 3), fixes, **values).having(cluster="target")
    return judged(context.plan, [difference.lost_login(context.subject) for difference in exposed], refusal)


def _how_to_close(context: Context) -> Iterator[Fix]:
    """An advance to the state that the app has moves nothing. Between two gates there is no such command, and after `finish` nothing is changed."""
    states = ("reclaimed", "committed", "protected", "quiesced", "prepared")
    state = next((state for state in states if context.migration.reached(context.subject, state)), "")
    if state in ("committed", "protected") or (state == "prepared" and inventory_of(context).moves_alone):
        yield Fix("if the route is still open, this closes it and moves nothing", f"migrate advance {arguments(context.subject)} --to {state}")


def routes_at(inventory: AppInventory, names: Collection[str]) -> list[ObjectKey]:
    """All routes of the app for these host names. With only one of them closed, another one with a shorter path would serve its users."""
    serving = (host for host in inventory.hosts if any(fnmatchcase(name, host.name) for name in names if name))
    return sorted({ObjectKey(host.kind, host.namespace, host.ingress) for host in serving})
