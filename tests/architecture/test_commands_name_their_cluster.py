"""Both clusters have objects of the same names, so each printed command says which one it is for."""

import ast
import re

import pytest

PROGRAMS = ("kubectl", "flux", "helm", "velero", "argocd", "cilium", "cmctl")
VERBS = (
    *("annotate", "app", "apply", "auth", "backup", "cordon", "cp", "create", "debug", "delete", "describe", "drain", "edit", "events", "exec"),
    *("get", "history", "install", "label", "list", "logs", "patch", "port-forward", "reconcile", "renew", "replace", "restore", "resume"),
    *("rollback", "rollout", "run", "scale", "set", "status", "suspend", "taint", "top", "uncordon", "uninstall", "upgrade", "wait"),
)
#: Two words in backticks, such as `helm upgrade`, are the name of a command. `{}` stands for a value.
COMMAND = re.compile(rf"(?<![\w./-])(?:{'|'.join(PROGRAMS)}) (?:-|\{{\}}|(?:{'|'.join(VERBS)})(?![\w`-]))")
#: These can name no context of the settings, or are no commands.
EXCEPTIONS = (
    "context {target}",  # a command of the plan, which gets its context when it runs
    "--context ADMIN_CONTEXT",  # `migrate` does not know the context of the administrator
    "--kubeconfig {} --context source",  # the lab
)
#: Systems and runbooks have no `Context`, and ask the cluster how a command begins.
MAY_ASK_THE_CLUSTER = ("systems/kube/clients.py", "commands/session/connections.py", "data/copy/copies.py", "moves/rollback/runbook_script.py")


def text_of(node):
    match node:
        case ast.Constant(value=str(text)):
            return text
        case ast.JoinedStr():
            return "".join(map(text_of, node.values))
        case ast.List(elts=[ast.Constant(value=first), _, *_]) | ast.Tuple(elts=[ast.Constant(value=first), _, _, *_]) if first in PROGRAMS:
            return " ".join(map(text_of, node.elts))
    return "{}"


def lines_with_own_commands(node, *, may_ask=False):
    """The lines that build a command without a `Client`."""
    match node:
        case ast.Expr(value=ast.Constant()):  # a docstring
            return
        case ast.Call(func=ast.Attribute(attr="kubectl")) if not may_ask:
            yield node.lineno
    text = text_of(node)
    if not COMMAND.search(text):
        for child in ast.iter_child_nodes(node):
            yield from lines_with_own_commands(child, may_ask=may_ask)
    elif not any(exception in text for exception in EXCEPTIONS):
        yield node.lineno


def test_commands_are_built_by_a_client(repo):
    """See systems/kube/clients.py. The settings define how a command begins, and the lab imitates these programs."""
    package = repo / "portkey_migrate"
    found = []
    for file in sorted(package.rglob("*.py")):
        name = file.relative_to(package).as_posix()
        source = file.read_text()
        if not name.startswith(("lab/", "systems/settings.py")) and any(program in source for program in PROGRAMS):
            found += [f"{name}:{line}" for line in lines_with_own_commands(ast.parse(source), may_ask=name in MAY_ASK_THE_CLUSTER)]
    assert found == []


@pytest.mark.parametrize(
    ("source", "is_refused"),
    [
        ('Fix(to_copy="kubectl top nodes")', True),
        ('f"then run kubectl --context TARGET delete pv {name}"', True),
        ('f"kubectl {shell_line(words)}"', True),
        ('shell_line(["flux", "resume", kind, name])', True),
        ('shell_line(("helm", *words, name))', True),
        ('Fix("run `argocd app sync web`")', True),
        ('f"{kube_of(context, side).kubectl()} get nodes"', True),
        ('KUBECTL.line(context, "target", "", "get", "nodes")', False),
        ('warn("the first `helm upgrade` needs an option")', False),
        ('Hint("kubectl config view")', False),
    ],
)
def test_other_ways_to_build_a_command_are_found(source, is_refused):
    assert any(lines_with_own_commands(ast.parse(source))) == is_refused
