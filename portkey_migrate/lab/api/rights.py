"""Users, their permissions, and the text of a refusal.

A user is immutable: to remove a permission, the scenario `permission-missing` replaces the User.

Reproduces facts/kubernetes#permissions and facts/simplifications#kubernetes-api.
"""

from collections.abc import Mapping
from dataclasses import dataclass


@dataclass(frozen=True)
class Rule:
    """A rule of RBAC, with the namespaces of its binding. "*" means any; "deployments/scale" is a separate resource."""

    verbs: tuple[str, ...]
    groups: tuple[str, ...]
    resources: tuple[str, ...]
    namespaces: tuple[str, ...] = ("*",)
    names: tuple[str, ...] = ()

    def allows(self, request: AccessRequest) -> bool:
        return (
            _includes(request.verb, self.verbs)
            and _includes(request.group, self.groups)
            and (_includes(request.full_resource, self.resources) or (request.subresource != "" and f"*/{request.subresource}" in self.resources))
            and ("*" in self.namespaces or (request.namespace != "" and request.namespace in self.namespaces))
            and (not self.names or request.name in self.names)
        )


def _includes(one: str, many: tuple[str, ...]) -> bool:
    return "*" in many or one in many


@dataclass(frozen=True)
class AccessRequest:
    """One permission to check."""

    verb: str
    group: str
    resource: str
    namespace: str = ""
    name: str = ""
    subresource: str = ""

    @property
    def full_resource(self) -> str:
        return f"{self.resource}/{self.subresource}" if self.subresource else self.resource


@dataclass(frozen=True)
class User:
    name: str
    groups: tuple[str, ...] = ()
    rules: tuple[Rule, ...] = ()

    def is_allowed(self, request: AccessRequest) -> bool:
        return any(rule.allows(request) for rule in self.rules)

    @property
    def is_authenticated(self) -> bool:
        return self.name != ANONYMOUS.name


ADMIN = Rule(("*",), ("*",), ("*",))
ADMINISTRATOR = User("admin", ("system:masters", "system:authenticated"), (ADMIN,))
ANONYMOUS = User("system:anonymous", ("system:unauthenticated",))

#: Paths without a resource that everybody, or every authenticated user, may read (the default ClusterRoles).
_PUBLIC_PATHS = ("/healthz", "/livez", "/readyz", "/version")
_AUTHENTICATED_PATHS = ("/api", "/apis", "/openapi")


def user_of(headers: Mapping[str, str], tokens: Mapping[str, User]) -> User | None:
    """The user of a bearer token; the anonymous user without one; None for an unknown token (401)."""
    authorization = headers.get("authorization", "")
    if not authorization:
        return ANONYMOUS
    kind, _, token = authorization.partition(" ")
    return tokens.get(token.strip()) if kind.lower() == "bearer" else None


def may_read_path(user: User, path: str) -> bool:
    paths = _PUBLIC_PATHS + _AUTHENTICATED_PATHS if user.is_authenticated else _PUBLIC_PATHS
    return any(path == one or path.startswith(one + "/") for one in paths) or any(rule == ADMIN for rule in user.rules)


def denial_message(user: User, request: AccessRequest) -> str:
    """The reason of a refusal in the API's words (facts/kubernetes#permissions)."""
    scope = f'in the namespace "{request.namespace}"' if request.namespace else "at the cluster scope"
    return f'User "{user.name}" cannot {request.verb} resource "{request.full_resource}" in API group "{request.group}" {scope}'
