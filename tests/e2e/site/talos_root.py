"""The root file system of Talos: its own machined, with Debian's containerd, runc, iptables and CNI plugins."""

import subprocess
import tarfile
from functools import cache
from pathlib import Path

from tests.e2e import programs
from tests.e2e.site.images import Layer
from tests.e2e.site.network import COMPUTER, run

VERSION = programs.TALOS
FILES = Path(__file__).parent / "talos_files"
#: The user of this computer who is root of a container.
FIRST_ID = 1_000_000
FOLDERS = (
    "boot dev mnt opt proc run sys system tmp var etc/cni etc/cri/conf.d/hosts etc/kubernetes usr/lib/modules usr/libexec/kubernetes "
    "usr/local/lib/kubelet/credentialproviders usr/share/spdx"
)
#: Talos reads these, or mounts its own files over them.
EMPTY_FILES = (
    "cri/conf.d/00-base.part cri/conf.d/01-registries.part cri/conf.d/20-customization.part cri/conf.d/base-spec.json cri/conf.d/cri.toml "
    "extensions.yaml hostname hosts iscsi/initiatorname.iscsi machine-id nfsmount.conf nvme/hostid nvme/hostnqn resolv.conf "
    "ssl/certs/ca-certificates.crt"
)
LINKS = {
    **{folder: f"usr/{folder}" for folder in ("bin", "sbin", "lib", "lib64")},
    **dict.fromkeys(("etc/ca-certificates", "etc/pki", "usr/local/share/ca-certificates", "usr/share/ca-certificates"), "/etc/ssl"),
    "etc/localtime": "/usr/share/zoneinfo/Etc/UTC",
    "usr/sbin/init": "../bin/init",
}
#: Debian's containerd 1.6 reads neither the settings nor the mirrors that Talos writes for containerd 2.
CONTAINERD = 'version = 2\ndisabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"{}]\n'
CRI = """\
[plugins."io.containerd.grpc.v1.cri"]
disable_cgroup = true
disable_apparmor = true
restrict_oom_score_adj = true
cni = { bin_dir = "/usr/lib/cni", conf_dir = "/opt/cni/net.d" } # the tests cannot write to the tmpfs that Talos mounts at /etc/cni
registry = { config_path = "/etc/cri/mirror" }
"""


def add_system(layer, machined, version):
    """Adds what Talos needs wherever it runs. A file that the layer has already is kept."""
    for folder in FOLDERS.split():
        layer.add(folder, kind=tarfile.DIRTYPE)
    for path, target in LINKS.items():
        layer.add(path, kind=tarfile.SYMTYPE, link=target)
    files = {
        **dict.fromkeys(EMPTY_FILES.split(), ""),
        "containerd/config.toml": CONTAINERD.format(', "io.containerd.grpc.v1.cri"'),
        "cri/containerd.toml": CONTAINERD.format("") + CRI,
        "cri/mirror/_default/hosts.toml": f'[host."http://{COMPUTER}:5000"]\n',
        "os-release": f'ID=talos\nPRETTY_NAME="Talos ({version})"\n',
    }
    for name, text in files.items():
        layer.add(f"etc/{name}", text.encode(), mode=0o644)
    layer.copy(programs.find(machined), to="usr/bin/init")
    layer.copy("/usr/bin/containerd", "/usr/bin/containerd-shim-runc-v2", "/usr/share/zoneinfo/Etc/UTC")
    layer.copy("/usr/sbin/runc", to="usr/bin/runc")
    layer.copy_iptables()


@cache
def container_root(site_folder):
    """The folder that all containers of a site have as their read-only root."""
    layer, folder = Layer(), site_folder / "talos-root"
    layer.add("usr/etc/in-container")
    layer.copy(FILES / "runc.sh", to="usr/bin/runc")
    for tool in map(Path, ("/bin/busybox", "/usr/bin/jq", "/usr/bin/setpriv", "/usr/sbin/runc", FILES / "boot.sh")):
        layer.copy(tool, to=f"usr/local/libexec/{tool.name}")  # not on the PATH of Talos
    layer.copy(*(f"/usr/lib/cni/{plugin}" for plugin in ("host-local", "loopback", "portmap", "ptp")))
    add_system(layer, "machined", VERSION)
    folder.mkdir(mode=0o755)
    subprocess.run(["tar", "--extract", "--touch", "--directory", folder], input=layer.archive(), check=True)
    run("chown", "--recursive", "--no-dereference", f"{FIRST_ID}:{FIRST_ID}", folder)
    return folder
