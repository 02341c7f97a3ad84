"""A second machine for a shared cluster, and the tasks that take volumes there."""

import re
import shlex
from contextlib import ExitStack, contextmanager

import yaml

from tests.e2e.site.waiting import wait_for


@contextmanager
def second_node(cluster, machine):
    """It gets no Pod of the platform, because those run already."""
    with ExitStack() as stack:
        node = cluster.add_node(machine)
        stack.callback(cluster.nodes.remove, node)
        stack.callback(cluster.kubectl, "delete", "node", machine.name, "--ignore-not-found")
        stack.callback(node.stop)
        node.start()
        wait_for("the second node", lambda: cluster.kubectl("wait", "--for=condition=Ready", f"node/{machine.name}"))
        stack.callback(_drain, cluster, machine.name)
        yield node


def _drain(cluster, name):
    """A test can have deleted the Node."""
    if cluster.get(f"/api/v1/nodes/{name}") is not None:
        cluster.kubectl("drain", name, "--grace-period=1", "--ignore-daemonsets", "--delete-emptydir-data", "--force")


def plan_relocations(case, machine, *apps):
    """Adds the task APP-to-MACHINE for each app of K3s to the first phase."""
    file = min((case.folder / "phases").glob("[0-9]*.yaml"))
    phase = yaml.safe_load(file.read_text())
    phase["do"][:0] = [{"task": f"{app}-to-{machine}", "volumes": {"app": app, "to": machine, "cluster": "k3s"}} for app in apps]
    file.write_text(yaml.safe_dump(phase, sort_keys=False))


@contextmanager
def with_relocations(case, machine, *apps):
    """The home gets a second node, the plan of `migrate init`, and a task that takes each of these apps there."""
    with second_node(case.source, machine) as node:
        case.init_as_written()
        plan_relocations(case, machine.name, *apps)
        yield node
        case.stop_users()


def folders_on(machine):
    """Those of local-path."""
    return sorted(folder.name for folder in machine.var.glob("lib/rancher/k3s/storage/pvc-*"))


def printed_kubectl(case, verb):
    """The arguments of the first command of kubectl with this verb in the latest output of `migrate`."""
    lines = re.findall(r"kubectl ([^`\n]*)", re.sub(r"\\\n\s*", "", case.last_output))
    return next(words for words in map(shlex.split, lines) if verb in words)
