"""The apps that have to run before the others, if everything moves at once: DNS servers, and the login servers that routes ask."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.planning.home import Home
from portkey_migrate.traffic.home_dns import dns_servers

_HOST = re.compile(r"https?://(?P<host>(?P<service>[\w-]+)(\.(?P<namespace>[\w-]+))?[\w.-]*)")


def for_dns(home: Home) -> list[str]:
    """The apps that serve DNS to the home, after those that they need, such as an upstream resolver."""
    return _after_their_needs(dns_servers(home.assignment), home)


def for_logins(home: Home) -> list[str]:
    """The login servers, after the apps that they need. Without its server, a route does not answer as it did on K3s."""
    servers: set[str] = set()
    for app in home.apps:
        servers.update(_login_servers(app.name, home))
    return _after_their_needs(sorted(servers), home)


def _after_their_needs(apps: Iterable[str], home: Home) -> list[str]:
    calls = {app.name: app.calls for app in home.apps}
    seen: set[str] = set()

    def with_needs(names: Iterable[str]) -> Iterator[str]:
        for name in names:
            if name not in seen:
                seen.add(name)
                yield from with_needs([*calls[name], *_login_servers(name, home)])
                yield name

    return list(with_needs(apps))


def _login_servers(name: str, home: Home) -> Iterator[str]:
    """The apps that Traefik or ingress-nginx asks about each request to an app."""
    assignment = home.assignment
    app = assignment.apps[name]
    for key in (*app.owned, *app.shared):
        manifest = assignment.objects[key]
        url = value_at(manifest, "spec.forwardAuth.address") or ObjectMeta(manifest).annotations.get("nginx.ingress.kubernetes.io/auth-url")
        if not (found := _HOST.match(url or "")):
            continue
        service = ObjectKey("Service", found["namespace"] or key.namespace, found["service"])
        if service in assignment.objects:
            yield from assignment.places[service].apps
        else:
            yield from (other.name for other in home.apps if found["host"] in other.hosts)
