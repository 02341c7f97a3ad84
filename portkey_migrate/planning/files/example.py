"""The shipped plan, which describes the migration of the cluster portkey, and the same migration in one evening."""

import re
from collections.abc import Iterator
from pathlib import Path

from portkey_migrate.core.model.tasks import GIT_TAKES_OVER
from portkey_migrate.core.plan import jsonschema

FOLDERS = ("phases", "talos")
_SCHEMA = "docs/plan.schema.json"  # the first line of each file of the plan names it, for editors
#: Tasks of the shipped plan that only matter while both clusters run.
_OF_BOTH_CLUSTERS = frozenset({"first-moves-went-well", "move-ingress-address", "k3s-may-end"})
#: They start after all others: one asks Vaultwarden for passwords, and two lead users to the apps.
_LAST = ("global-secrets", "external-dns", "cloudflared")
_STRATEGY = """
all-at-once: # all apps are down until all nodes run Talos
  outage: 8h
  window: Sat 18:00-20:00
  exports: ~/portkey-exports # all data is on Ceph and NFS, so only the K3s objects are exported

etcd-snapshots:"""
_INGRESS = "  serviceSelector: {{ matchExpressions: [{{ key: io.kubernetes.service.name, operator: {}, values: [ingress-nginx-controller] }}] }}\n"
#: It follows the usual pool. The ingress keeps its address, because K3s has ended when Talos gets it.
_RESERVED = f"""{_INGRESS.format("NotIn")}---
apiVersion: cilium.io/v2alpha1
kind: CiliumLoadBalancerIPPool
metadata: {{ name: ingress }}
spec:
  blocks: [{{ start: 192.168.0.224, stop: 192.168.0.224 }}]
{_INGRESS.format("In")}---
"""


def example_folder() -> Path:
    """The folder that contains the shipped `phases/` and `talos/`: part of the installed package, or the checkout from which it runs."""
    package = Path(__file__).resolve().parents[2]
    installed = package / "example"
    return installed if installed.is_dir() else package.parent


def texts(*, all_at_once: bool = False) -> dict[str, str]:
    """The text of each file by its path."""
    found = {f"{name}/{file.name}": file.read_text(encoding="utf-8") for name in FOLDERS for file in sorted((example_folder() / name).glob("*.yaml"))}
    return {**(dict(_all_at_once(found)) if all_at_once else found), _SCHEMA: jsonschema.text()}


def _all_at_once(rolling: dict[str, str]) -> Iterator[tuple[str, str]]:
    """The same apps, machines and components, in another order."""
    phases = [path for path in rolling if re.match(r"phases/\d", path)]
    for path, text in rolling.items():
        if path.endswith("migration.yaml"):
            yield path, text.replace("\netcd-snapshots:", _STRATEGY, 1)
        elif path == "talos/load-balancer.yaml":
            yield path, text.replace("---\n", _RESERVED, 1)
        elif path not in phases:
            yield path, text
    yield phases[0], rolling[phases[0]]
    rows = [row for path in phases[1:-1] for row in _rows(rolling[path])]
    tasks = [row for row in rows if "task: " in row and not any(f"task: {name}" in row for name in (*_OF_BOTH_CLUSTERS, GIT_TAKES_OVER))]
    questions = [row for row in tasks if "\n    ask: " in row and "task: talos-" not in row]  # those about Talos need its Applications
    installs = [row for row in tasks if row not in questions]
    apps = [row for row in rows if re.match(r"  - (\[?\{ )?app: ", row)]
    names = [name for row in apps for name in re.findall(r"app: ([\w-]+)", row)]
    nodes = re.findall(r"^  (metal\d): (.*)$", rolling["phases/migration.yaml"], re.MULTILINE)
    old, new = ([name for name, entry in nodes if ("new:" in entry) == is_new] for is_new in (False, True))
    network = [row for row in installs if re.search("task: (bootstrap-etcd|install-cilium)", row)]
    platform = [row for row in installs if row not in network and not re.search("k3s-|talos-etcd-snapshot|download-charts", row)]
    lines = [
        "# yaml-language-server: $schema=../docs/plan.schema.json",
        "# The all-at-once migration. From begin-downtime on, all apps are down until they start on Talos.",
        "goal: Everything runs on Talos",
        "needs: { phase/0-ready: closed }",
        "",
        "do:",
        "  - task: download-charts",
        "  - [{ task: k3s-etcd-snapshot }, { task: pause-k3s-reboots }]",
        *questions,
        _each(names, "prepared"),
        *(f"  - {{ node: {name}, to: installed }}" for name in new),
        "  - task: begin-downtime # shows the expected downtime, and asks for confirmation",
        _each(names, "transferred"),
        "  - task: export-k3s # exports the K3s objects, including the values of Secrets",
        f"  - {{ node: {old[0]}, to: installed }}",
        *(re.sub(r"once, on \w+", f"once, on {old[0]}", row) for row in network),
        *(f"  - {{ node: {name}, to: joined }}" for name in (*old, *new)),
        "  - task: talos-etcd-snapshot",
        *platform,
        "  - task: names-lead-to-talos",
        _each([name for name in names if name not in _LAST], "protected"),
        _each([name for name in names if name in _LAST], "protected"),
        _each(names, "committed"),
        *(row for row in rows if f"task: {GIT_TAKES_OVER}" in row),
        "",
        "done-when: [talos-etcd-has-3-of-3, talos-nodes-are-ready]",
        "soak: 7d",
    ]
    text = "\n".join(lines) + "\n"
    yield "phases/1-all-at-once.yaml", text
    last = rolling[phases[-1]]
    yield "phases/2-cleanup.yaml", re.sub(r"needs: .*", "needs: { phase/1-all-at-once: closed }", last)


def _rows(text: str) -> list[str]:
    """The items of `do`, with their comments."""
    items = text.partition("\ndo:\n")[2]
    items = re.split(r"\n(?=\S|$)", items)[0]
    return [row.rstrip() for row in re.split(r"\n(?=  - )", items) if row.strip()]


def _each(apps: list[str], state: str) -> str:
    return f"  - [{', '.join(f'{{ app: {name}, to: {state} }}' for name in apps)}]"
