"""The names of the objects, paths and annotations with which a move without relays leads requests to the other cluster."""

from portkey_migrate.core.model import escape_key

# In the namespace of an app. `of_app` adds the app's name to these three.
PROXY = "pm-proxy"  # source: Service without a selector; its EndpointSlice has the address of the target's ingress
CLOSED = "pm-closed"  # source: Service without endpoints; requests get a 503
PROBE = "pm-probe"  # Ingress on both sides

PROBE_PATH = "/.portkey-migrate"  # how the paths of the source's probe Ingress begin


def calls_name(service: str) -> str:
    """The name of the objects that lead calls of a Service to the other cluster."""
    return f"pm-calls-{service}"[:63].rstrip("-")  # the longest name of a Service


def key_path(key: str) -> str:
    """The path for which only the target's probe Ingress returns a redirect to `key_url`."""
    return f"/.{key}"


def key_url(key: str) -> str:
    """The URL of that redirect, which no other server returns. `.invalid` never resolves (RFC 2606)."""
    return f"https://{key}.portkey-migrate.invalid/"


def nginx_annotation(name: str) -> str:
    """The field path of an annotation of ingress-nginx."""
    return f"metadata.annotations.{escape_key('nginx.ingress.kubernetes.io/' + name)}"
