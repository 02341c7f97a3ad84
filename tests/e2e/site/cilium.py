"""The real Cilium, installed from its own chart with the values that `migrate init` writes, and what keeps it inside its node.

Its agent attaches programs to a control group, and sets the kernel's settings. `node.sh` gives it a control group and copies of those settings
that belong to the node. `test_cilium.py` shows that the computer stays as it was.
"""

import json
import os

import yaml

from portkey_migrate.planning.platform.cilium import VALUES
from tests.e2e import programs
from tests.e2e.site.network import run

#: The network of the shared Talos cluster: `NETWORK=kube-proxy tests/e2e/run` gives it that of a Talos with its default settings.
NETWORK = os.environ.get("NETWORK") or "cilium"
assert NETWORK in ("cilium", "kube-proxy"), f"NETWORK is {NETWORK!r}, but takes cilium or kube-proxy"
#: For helm's `--set`, to try the settings of an owner's own Cilium.
OWN_VALUES = os.environ.get("CILIUM_VALUES", "")

VALUES_OF_INIT = VALUES
#: On the node. The chart's own folders for the plugin would be those of the computer.
PLUGINS, PLUGIN_SETTINGS = "/var/lib/cni/bin", "/run/cni-settings"
CAPABILITIES = yaml.safe_load(VALUES_OF_INIT.read_text())["securityContext"]["capabilities"]
VALUES_OF_THE_SITE = {
    # Root lacks this capability in some sandboxes. It raises the limit of locked memory, which BPF does not need since Linux 5.11.
    "securityContext": {"capabilities": {container: sorted({*names} - {"SYS_RESOURCE"}) for container, names in CAPABILITIES.items()}},
    "cgroup": {"hostRoot": "/run/cilium/cgroupv2"},
    "cni": {"binPath": PLUGINS, "confPath": PLUGIN_SETTINGS},
    "sysctlfix": {"enabled": False},  # it would write into /etc of the computer
    # The first Pods wait while Cilium compiles its programs. After that, it would admit about one Pod a minute on a busy computer.
    "apiRateLimit": json.dumps({"endpoint-create": "auto-adjust:false"}),
    # Envoy is not a Go module, and Hubble only watches.
    "envoy": {"enabled": False},
    "l7Proxy": False,
    "hubble": {"enabled": False},
    # The registry of the site has other images than the published ones.
    "image": {"useDigest": False},
    "operator": {"image": {"repository": "quay.io/cilium/cilium-operator", "useDigest": False}},
}


def install(cluster):
    chart = programs.find("cilium-agent").with_name("chart")
    helm = (programs.find("helm"), f"--kubeconfig={cluster.kubeconfig}", "--namespace=kube-system")
    values = (f"--values={VALUES_OF_INIT}", "--values=-", f"--set={OWN_VALUES}")
    run(*helm, "upgrade", "--install", "cilium", chart, *values, input=json.dumps(VALUES_OF_THE_SITE), env={"HOME": str(cluster.folder)})


def in_agent(cluster, *command):
    """The output of a command in the container of the agent."""
    return cluster.kubectl("exec", "--namespace=kube-system", "daemonset/cilium", "--container=cilium-agent", "--", *command)
