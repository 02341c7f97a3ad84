"""A node that the site starts itself: the configuration of containerd, the kubelet and kube-proxy, and the command that starts them."""

import json
import shutil
from pathlib import Path

from portkey_migrate.lab.worlds.hardware import uuid_of
from tests.e2e import programs
from tests.e2e.site import cilium, control_groups, registry
from tests.e2e.site.images import GO_SETTINGS
from tests.e2e.site.network import SYSTEM_PATH

CONTAINERD = """\
version = 2
root = "/var/lib/containerd"
state = "/run/containerd"
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "registry.k8s.io/pause:3.10"
disable_cgroup = true
disable_apparmor = true
restrict_oom_score_adj = true
cni = {{ bin_dir = "{plugins}", conf_dir = "{plugin_settings}" }}
registry = {{ config_path = "{folder}/registries" }}
[plugins."io.containerd.grpc.v1.cri".containerd]
snapshotter = "overlayfs"
default_runtime_name = "crun"
runtimes.crun = {{ runtime_type = "io.containerd.runc.v2", options = {{ BinaryName = "{folder}/crun" }} }}
"""
#: Takes the place of `mount` for the kubelet, because not every kernel has NFS: SERVER:/PATH is a folder below `file_server` on all nodes.
MOUNT = """\
#!/bin/bash
if [ "$1 $2" = "-t nfs" ]; then
    share=${{@: -2:1}}
    exec /usr/bin/mount --bind "{file_server}${{share#*:}}" "${{@: -1}}"
fi
exec /usr/bin/mount "$@"
"""


def file_server(cluster):
    """The folder of this computer that all clusters of a run can mount with NFS."""
    return cluster.machine.folder.parent / "file-server"


def _kubelet_configuration(cluster):
    return {
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "authentication": {"anonymous": {"enabled": False}, "x509": {"clientCAFile": str(cluster.folder / "ca.crt")}},
        "authorization": {"mode": "AlwaysAllow"},
        "clusterDNS": [cluster.distribution.dns_address],
        "clusterDomain": "cluster.local",
        "containerRuntimeEndpoint": "unix:///run/containerd/containerd.sock",
        "serializeImagePulls": False,
        # The node cannot change control groups, so limits are not enforced.
        "cgroupDriver": "cgroupfs",
        "cgroupsPerQOS": False,
        "enforceNodeAllocatable": [],
        "failCgroupV1": False,
        "failSwapOn": False,
        "featureGates": {"KubeletInUserNamespace": True},
        "localStorageCapacityIsolation": False,
        "oomScoreAdj": 0,
        # The disk belongs to the computer that runs the tests, and may be nearly full.
        "evictionHard": {"nodefs.available": "1%", "nodefs.inodesFree": "1%", "imagefs.available": "1%"},
        "imageGCHighThresholdPercent": 100,
        "imageGCLowThresholdPercent": 99,
    }


def _proxy_configuration(cluster):
    return {
        "apiVersion": "kubeproxy.config.k8s.io/v1alpha1",
        "kind": "KubeProxyConfiguration",
        "clientConnection": {"kubeconfig": str(cluster.kubeconfig)},
        "clusterCIDR": f"{cluster.distribution.pod_network}/16",
        "conntrack": {"maxPerCore": 0, "min": 0, "tcpEstablishedTimeout": "0s", "tcpCloseWaitTimeout": "0s"},
        "mode": "iptables",
    }


class Node:
    """The node of a server or an agent."""

    def __init__(self, cluster, machine):
        self._cluster, self.machine = cluster, machine
        self.enter, self.var = machine.enter, machine.var
        self._folder = machine.folder / "node"
        self.cni_folder = self._folder / "cni"
        self.starts = 0
        self.control_group = None  # while it runs with Cilium

    def start(self):
        shutil.rmtree(self._folder, ignore_errors=True)
        self.cni_folder.mkdir(parents=True)
        self.starts += 1
        command = _prepare(self._cluster, self.machine, self._folder)
        if self._cluster.has_cilium:
            self.control_group = control_groups.create()
            command = ["sh", "-c", 'echo 0 >"$0/cgroup.procs" && exec unshare --cgroup "$@"', self.control_group, *command]
        self.machine.start("node", command, {"PATH": f"{programs.find('kubelet').parent}:{SYSTEM_PATH}", **GO_SETTINGS})

    def stop(self):
        self.machine.stop("node")
        if self.control_group is not None:
            control_groups.remove(self.control_group)
            self.control_group = None

    @property
    def runs(self):
        return self.machine.runs("node")

    @property
    def process_id(self):
        """A process with the mounts of the node."""
        return self.machine.process_id("node")


def _prepare(cluster, machine, folder):
    """Writes the files of a node, and returns the command that runs it."""
    distribution = cluster.distribution
    plugins, plugin_settings = (cilium.PLUGINS, cilium.PLUGIN_SETTINGS) if cluster.has_cilium else ("/usr/lib/cni", folder / "cni")
    files = {
        "containerd.toml": CONTAINERD.format(folder=folder, plugins=plugins, plugin_settings=plugin_settings),
        "api-server": cluster.url.removeprefix("https://"),
        "crun": '#!/bin/sh\nexec /usr/bin/crun --cgroup-manager=disabled "$@"\n',
        "bin/mount": MOUNT.format(file_server=file_server(cluster)),
        "registries/_default/hosts.toml": f'[host."http://{registry.NAME}:{registry.PORT}"]\ncapabilities = ["pull", "resolve"]\n',
        "kubelet.json": json.dumps(_kubelet_configuration(cluster)),
        "kube-proxy.json": json.dumps(_proxy_configuration(cluster)),
        "uuid": f"{uuid_of(machine.name)}\n",
        "os-release": f'PRETTY_NAME="{distribution.os_name}"\nID=linux\n',
    }
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    shutil.copyfile(f"/usr/share/zoneinfo/{cluster.timezone}", folder / "localtime")
    for program in ("crun", "bin/mount"):
        (folder / program).chmod(0o755)
    for name in ("log", "tmp", "lib/kubelet"):
        (machine.var / name).mkdir(parents=True, exist_ok=True)
    if not (machine.var / "run").is_symlink():
        (machine.var / "run").symlink_to("/run")
    namespaces = ["unshare", "--mount", "--pid", "--uts", "--ipc", "--fork", "--kill-child", "--mount-proc"]
    kubelet = [f"--kubeconfig={cluster.kubeconfig}", f"--node-ip={machine.address}", f"--node-labels={distribution.node_label}"]
    node = [Path(__file__).with_name("node.sh"), machine.name, machine.var, folder, machine.logs, cluster.network]
    return [*namespaces, *node, *kubelet, *distribution.version_flags]
