"""Gives a new Talos the key and the issuer with which K3s signs tokens, so that a service outside the cluster goes on trusting them.

The issuer is public, and stands in a patch. A Talos that gets the issuer of K3s also gets its key, as a part of its secrets.
"""

from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

from portkey_migrate.apps.objects.health import subject_of_the_platform
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context, is_node_ready
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import FileEdit, Fix
from portkey_migrate.core.model import Fields, Node
from portkey_migrate.core.model.results import CheckResult, ok, skip, worst_of
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.assignment.objects import ObjectMeta, short_kind
from portkey_migrate.inspection.assignment.outside_logins import outside_logins
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.nodes.k3s_servers import is_server, machine_of, service_of
from portkey_migrate.inspection.nodes.talos_nodes import patch_lines
from portkey_migrate.machines.talos.discovery import CONTROL_PLANE
from portkey_migrate.machines.talos.steps import MakeSecrets
from portkey_migrate.systems.k3s.token_signer import Signer, signer_of
from portkey_migrate.systems.kube import kube_of
from portkey_migrate.systems.kube.clients import KUBECTL
from portkey_migrate.systems.kube.questions import PUBLIC_KEYS
from portkey_migrate.systems.talos import signing_key
from portkey_migrate.systems.talos.api import KEY_OF_K3S, KeyFile, talos_of
from portkey_migrate.systems.talos.documents import Document, documents_of

_Nodes = Iterable[Mapping[str, Any]]
_LOSS = "signing-key"


class _Difference(NamedTuple):
    what: str
    fix: list[Fix]


def issuer_patch(assignment: Assignment, nodes: _Nodes) -> list[Document]:
    """The patch for a new Talos; none if nothing is known to rely on the key of K3s."""
    signer = signer_of(_server(nodes))
    is_needed = not signer.is_external and (signer.is_customized or bool(outside_logins(assignment)))
    return [signing_key.patch(signer.flags)] if is_needed else []


def _server(nodes: _Nodes) -> Mapping[str, Any]:
    servers = sorted(filter(is_server, nodes), key=lambda node: (not is_node_ready(node), ObjectMeta(node).name))
    return servers[0] if servers else {}


def _control_planes(context: Context) -> list[Node]:
    """Those that have not got their configuration yet."""
    planned = (node for node in context.plan.nodes.values() if node.becomes == CONTROL_PLANE)
    return [node for node in planned if not context.migration.reached(f"node/{node.name}", "installed")]


def _key_file(context: Context) -> KeyFile:
    server = _server(context.list("source", "Node"))
    name = ObjectMeta(server).name
    return {"machine": machine_of(context, name), "path": signer_of(server).key_file(service_of(context, name).data_dir)}


# ---- the step ----


def needs_the_key(context: Context) -> bool:
    """Whether the secrets of Talos are yet to be made, with the key of K3s. The plan decides, because the Pods can have stopped by now."""
    issuers = {signing_key.issuer_in(documents_of(node, context.plan)) for node in _control_planes(context)} - {""}
    if not issuers or context.has_target or talos_of(context).secrets()["exists"]:
        return False
    signer = signer_of(_server(context.list("source", "Node")))
    return signer.issuer in issuers and not signer.is_external


class MakeSecretsWithKeyOfK3s(MakeSecrets):
    """Creates the secrets of the new cluster while a K3s server still runs, and puts its key for ServiceAccount tokens into them."""

    kind = "talos-secrets-with-k3s-key"
    name_format = "make-talos-secrets-with-k3s-key"

    def sent_only(self, context: Context) -> Fields:
        """Only where the key is. It is read when the change is sent."""
        return {} if talos_of(context).secrets()["exists"] else {KEY_OF_K3S: _key_file(context)}


# ---- the check ----


@check(
    real_case="test_own_cluster.py::test_login_outside_the_cluster_needs_the_key_of_k3s",
    needs_target=False,
    sources="facts/kubernetes#token-reviews, facts/k3s#options-of-a-node, facts/talos#secrets",
)
def talos_signs_like_k3s(context: Context) -> CheckResult:
    """Talos has the signing key and the issuer of K3s, if a token is for an audience outside the cluster or you have chosen them yourself."""
    if not (context.clusters_run_together or (context.app is None and context.sides == ("source",))):
        return skip("the signing key is compared before the first node is converted")
    signer = signer_of(_server(context.list("source", "Node")))
    logins = _logins(context, signer)
    if not logins:
        return ok("no token for an audience outside the cluster was found")
    difference = (_published_difference(context) or _other_issuer(context, signer)) if context.has_target else _planned_difference(context, signer)
    if difference is None:
        return ok(f"the signing key and the issuer {signer.issuer} are the same for Talos")
    results = (
        report(context, _LOSS, [name], f"{what}, and {difference.what}", difference.fix, subject=subject) for (subject, name), what in logins.items()
    )
    return worst_of(results, ok())


def _logins(context: Context, signer: Signer) -> dict[tuple[str, str], str]:
    """What relies on the key, by the subject and the object of its loss. An app is not asked about other apps."""
    assignment = read_assignment(context, context.app)
    platform = subject_of_the_platform(context.plan) if context.plan.phases else context.subject
    logins = {(platform, "issuer"): "K3s has your own issuer or key for tokens"} if signer.is_customized else {}
    for key, audiences in sorted(outside_logins(assignment).items()):
        apps = assignment.places[key].apps
        if context.app is None or not apps or context.app.name in apps:
            logins[f"app/{apps[0]}" if apps else platform, key.name] = f"{short_kind(key)} {key.name} has a token for {listed(sorted(audiences))}"
    return logins


def _published_difference(context: Context) -> _Difference | None:
    on_k3s = kube_of(context, "source").token_issuer()
    on_talos = kube_of(context, "target").token_issuer()
    if on_k3s is None or on_talos is None:
        fix = Fix("bind the ClusterRole system:service-account-issuer-discovery to the user of `migrate` on both clusters")
        return _Difference(f"{'K3s' if on_k3s is None else 'Talos'} does not show its signing key", [fix])
    if on_talos["issuer"] != on_k3s["issuer"]:
        return _Difference(f"Talos signs as {on_talos['issuer']} instead of {on_k3s['issuer']}", _trust_talos(context))
    if not on_talos["keys"] <= on_k3s["keys"]:
        return _Difference("Talos signs with another key than K3s", _trust_talos(context))
    return None


def _trust_talos(context: Context) -> list[Fix]:
    advice = "if a service outside the cluster verifies such tokens, add the issuer and the public key of Talos there, and then accept the loss"
    return [Fix(advice, KUBECTL.line(context, "target", "", "get", "--raw", PUBLIC_KEYS)) if context.has_target else Fix(advice)]


def _planned_difference(context: Context, signer: Signer) -> _Difference | None:
    if signer.is_external:
        return _Difference("K3s has its signing key in another program", _trust_talos(context))
    if difference := _other_issuer(context, signer):  # first, so that an owner who accepts the loss needs no login on the server
        return difference
    file = _key_file(context)
    if talos_of(context).gets_the_key(file, [documents_of(node, context.plan) for node in _control_planes(context)]):
        return None
    secrets = talos_of(context).secrets()["file"]
    advice = f"if no node has Talos yet, put {file['path']} of a K3s server, in base64, as `{signing_key.IN_SECRETS}` into {secrets}"
    return _Difference("the secrets of Talos have another signing key", [Fix(f"{advice}, and generate your own configurations again")])


def _other_issuer(context: Context, signer: Signer) -> _Difference | None:
    """Each control plane issues tokens, so one with another issuer would break a part of the logins."""
    others = [node.name for node in _control_planes(context) if signing_key.issuer_in(documents_of(node, context.plan)) != signer.issuer]
    if not others:
        return None
    advice = FileEdit("put this into a file of `target.machines.patches` in phases/migration.yaml. New secrets then get the signing key of K3s:")
    return _Difference(f"the plan does not give {listed(others)} the issuer of K3s", [advice, *patch_lines(signing_key.patch(signer.flags))])
