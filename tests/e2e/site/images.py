"""The images of the Pods, made from this machine's programs. Those of the real apps are in `apps/`.

A name that contains a key of `RECIPES` gets that image, whatever its tag. Any other name gets Debian's shell tools and Python, with the app
`image_files/web.py`.
"""

import hashlib
import io
import json
import mmap
import os
import re
import shutil
import subprocess
import tarfile
import tempfile
from functools import cache
from itertools import product
from pathlib import Path

from tests.e2e import programs

FILES = Path(__file__).parent / "image_files"
#: Servers written in Go collect their garbage less often, for a few hundred MiB. With one processor each, they wake fewer threads.
GO_SETTINGS = {"GOGC": "300", "GOMAXPROCS": "1"}
GO_VARIABLES = [f"{name}={value}" for name, value in GO_SETTINGS.items()]
MEDIA_TYPE = "application/vnd.oci.image."
DEBIAN_TOOLS = (
    "bash sh basename cat chmod chown cp cut date dd df dirname du env false find grep gzip head id ln ls mkdir mktemp mv openssl printf python3 rm "
    "sed sha256sum sleep sort sqlite3 stat sync tail tar tee test timeout touch tr true truncate wc xargs"
)
MARIADB_TOOLS = "expr hostname mariadb mariadb-dump mariadb-install-db mariadbd my_print_defaults resolveip setpriv"
POSTGRES_LIBRARIES = ("dict_snowball", "libpqwalreceiver", "plpgsql")
POSTGRES_TOOLS = "initdb pg_basebackup pg_controldata pg_ctl pg_dump pg_dumpall pg_isready pg_restore pg_rewind postgres psql"

blobs: dict[str, bytes | mmap.mmap] = {}


def _store(kind, content):
    """Keeps a blob, and returns its descriptor."""
    digest = f"sha256:{hashlib.sha256(content).hexdigest()}"
    blobs[digest] = content
    return {"mediaType": MEDIA_TYPE + kind, "digest": digest, "size": len(content)}


class Layer:
    """A layer of an image in which /bin and /lib are links into /usr, as on Debian. A file below `root` gets its path from there."""

    def __init__(self, root=None):
        self.root = root
        self._entries = {}

    def add(self, path, content=b"", *, kind=tarfile.REGTYPE, mode=0o755, link="", mtime=0, owner=0):
        if self.root:
            path = os.path.normpath(path).removeprefix(str(self.root))
        name = re.sub(r"^(bin|sbin|lib|lib64)/", r"usr/\1/", str(path).lstrip("/"))
        if name not in self._entries:
            if "/" in name:
                self.add(name.rpartition("/")[0], kind=tarfile.DIRTYPE)
            entry = tarfile.TarInfo(name)
            entry.type, entry.mode, entry.linkname, entry.size, entry.mtime = kind, mode, link, len(content), mtime
            entry.uid = entry.gid = owner
            self._entries[name] = (entry, content)

    def add_folder(self, path, owner=0):
        self.add(path, kind=tarfile.DIRTYPE, owner=owner)

    def add_user(self, name, number):
        """Makes this user and root the only users of the image."""
        self.add("etc/passwd", f"root:x:0:0::/root:/bin/sh\n{name}:x:{number}:{number}::/:/bin/false\n".encode(), mode=0o644)
        self.add("etc/group", f"root:x:0:\n{name}:x:{number}:\n".encode(), mode=0o644)

    def copy(self, *files, to=None):
        """Adds files of this machine with the libraries that they load. Their times are kept, so that Python's .pyc files stay valid."""
        linked = []
        for file in map(Path, files):
            content = file.read_bytes()
            self.add(to or file, content, mode=file.stat().st_mode & 0o777, mtime=int(file.stat().st_mtime))
            linked += [str(file)] if content.startswith(b"\x7fELF") else []
        if linked:
            self.copy_libraries(*linked)

    def copy_libraries(self, *linked):
        """Takes Debian's libraries first. This machine's ld.so.conf can name others, which a program would not find in the image."""
        unpacked = [f"{self.root}/usr/lib/x86_64-linux-gnu"] if self.root else []
        environment = os.environ | {"LD_LIBRARY_PATH": ":".join([*unpacked, "/lib/x86_64-linux-gnu"])}
        listed = subprocess.run(["ldd", *linked], env=environment, capture_output=True, text=True, check=False).stdout
        for library in sorted(set(re.findall(r"(/\S+) \(0x", listed))):
            self.add(library, Path(library).read_bytes())

    def copy_tree(self, folder, leave_out="^$"):
        self.copy(*(file for file in sorted(Path(folder).rglob("*")) if file.is_file() and not re.search(leave_out, str(file))))

    def copy_iptables(self):
        self.copy("/usr/sbin/xtables-nft-multi", *sorted(Path("/usr/lib/x86_64-linux-gnu/xtables").glob("lib[xi]*.so")))
        for program, action in product(("iptables", "ip6tables"), ("", "-save", "-restore")):
            self.add(f"usr/bin/{program}{action}", kind=tarfile.SYMTYPE, link="/usr/sbin/xtables-nft-multi")

    def archive(self):
        archive = io.BytesIO()
        with tarfile.open(fileobj=archive, mode="w") as tar:
            for entry, content in self._entries.values():
                tar.addfile(entry, io.BytesIO(content))
        return archive.getvalue()

    def store(self):
        return _store("layer.v1.tar", self.archive())


def whole_folder(root, *leave_out):
    """The layers for an environment of conda-forge: the basic libraries of this machine, and the folder, which is too large to be kept in memory."""
    libraries = Layer()
    libraries.copy(*(f"/usr/lib/x86_64-linux-gnu/lib{name}" for name in ("dl.so.2", "m.so.6", "pthread.so.0", "rt.so.1", "stdc++.so.6", "util.so.1")))
    with tempfile.TemporaryFile() as archive:
        patterns = [f"--exclude={pattern}" for pattern in ("usr/local/include", *leave_out)]
        subprocess.run(["tar", "--create", *patterns, "usr"], cwd=root, stdout=archive, check=True)
        return [libraries.store(), _store("layer.v1.tar", mmap.mmap(archive.fileno(), 0))]


def _root_layer():
    layer = Layer()
    for folder in ("bin", "sbin", "lib", "lib64"):
        layer.add(f"usr/{folder}", kind=tarfile.DIRTYPE)
        layer.add(folder, kind=tarfile.SYMTYPE, link=f"usr/{folder}")
    for folder in ("tmp", "var/tmp"):
        layer.add(folder, kind=tarfile.DIRTYPE, mode=0o1777)
    layer.add(
        "etc/passwd",
        b"root:x:0:0::/tmp:/bin/sh\npostgres:x:999:999::/tmp:/bin/sh\napp:x:1000:1000::/tmp:/bin/sh\nnobody:x:65534:65534::/:/bin/sh\n",
        mode=0o644,
    )
    layer.add("etc/group", b"root:x:0:\npostgres:x:999:\napp:x:1000:\n", mode=0o644)
    layer.add("etc/nsswitch.conf", b"hosts: files dns\n", mode=0o644)
    return layer


@cache
def busybox():
    layer = _root_layer()
    layer.copy("/bin/busybox", "/lib64/ld-linux-x86-64.so.2")  # conda-forge's Traefik needs the loader, although ldd calls it static
    for applet in subprocess.run(["/bin/busybox", "--list"], capture_output=True, text=True, check=True).stdout.split():
        layer.add(f"bin/{applet}", kind=tarfile.SYMTYPE, link="busybox")
    return layer.store()


@cache
def debian():
    layer = _root_layer()
    layer.copy(*(shutil.which(tool, path="/usr/bin:/bin") for tool in DEBIAN_TOOLS.split()))
    layer.copy_tree(f"/usr/lib/{Path('/usr/bin/python3').resolve().name}", r"/(test|idlelib|lib2to3|ensurepip|tkinter|config-3[^/]*)/")
    layer.copy("/usr/lib/ssl/openssl.cnf")
    layer.copy_tree("/usr/lib/python3/dist-packages/psycopg2")
    layer.copy(FILES / "web.py", to="app/web.py")
    return layer.store()


def manifest(layers, environment=(), **settings):
    settings["Env"] = ["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin", *environment]
    root = {"type": "layers", "diff_ids": [layer["digest"] for layer in layers]}
    config = _store("config.v1+json", json.dumps({"architecture": "amd64", "os": "linux", "config": settings, "rootfs": root}).encode())
    content = {"schemaVersion": 2, "mediaType": MEDIA_TYPE + "manifest.v1+json", "config": config, "layers": layers}
    return _store("manifest.v1+json", json.dumps(content).encode())["digest"]


def _program_image(name):
    """One program beside BusyBox, as in the images that its makers publish."""
    layer = Layer()
    layer.copy(programs.find(name), to=f"usr/bin/{name}")
    return manifest([busybox(), layer.store()], Entrypoint=[f"/usr/bin/{name}"])


def _kubernetes_image(name):
    """A program that Talos starts, at the path where it expects it."""
    layer = Layer()
    layer.copy(programs.find(name), to=f"usr/local/bin/{name}")
    if name in ("kubelet", "kube-proxy"):
        layer.copy_iptables()
        for tool in ("mount", "umount"):
            layer.copy(f"/usr/bin/{tool}", to=f"usr/local/bin/{tool}")
    return manifest([busybox(), layer.store()], GO_VARIABLES, Entrypoint=[f"/usr/local/bin/{name}"])


def _coredns_image(name):
    """CoreDNS 1.8 does not know the option `disable` of its cache, which Talos writes, so it runs there without a cache."""
    layer = Layer()
    layer.copy(programs.find(name), to=f"usr/bin/{name}")
    copy = 'sed "/cache 30 {/,/}/d" "$2" >/dev/shm/new && mv /dev/shm/new /dev/shm/Corefile'
    script = f"{copy}; while sleep 5; do {copy}; done & exec coredns -conf /dev/shm/Corefile"  # it reloads a changed file
    return manifest([busybox(), layer.store()], Entrypoint=["sh", "-c", script, name])


def _postgres_image(_name):
    layer, top = Layer(), max(Path("/usr/lib/postgresql").iterdir())
    layer.copy(*(top / "bin" / tool for tool in POSTGRES_TOOLS.split()), *(top / f"lib/{name}.so" for name in POSTGRES_LIBRARIES))
    layer.copy("/usr/bin/setpriv", "/usr/bin/locale", "/usr/share/zoneinfo/UTC")
    layer.copy_tree("/usr/share/postgresql", "/man/")
    for tool in POSTGRES_TOOLS.split():
        layer.add(f"usr/local/bin/{tool}", kind=tarfile.SYMTYPE, link=str(top / "bin" / tool))
    layer.add("var/run/postgresql", kind=tarfile.DIRTYPE, mode=0o1777)
    layer.copy(FILES / "postgres.sh", to="usr/local/bin/docker-entrypoint.sh")
    return manifest([debian(), layer.store()], ["PGDATA=/var/lib/postgresql/data"], Cmd=["docker-entrypoint.sh"], StopSignal="SIGINT")


def _haproxy_image(_name):
    """Debian's HAProxy with the paths, the user and the stop signal of the official image, and with BusyBox as in its Alpine variant."""
    layer = Layer()
    layer.copy("/usr/sbin/haproxy", to="usr/local/sbin/haproxy")
    layer.copy(FILES / "haproxy.sh", to="usr/local/bin/docker-entrypoint.sh")
    layer.add("etc/passwd", b"root:x:0:0::/root:/bin/sh\nhaproxy:x:99:99::/var/lib/haproxy:/sbin/nologin\n", mode=0o644)
    layer.add("etc/group", b"root:x:0:\nhaproxy:x:99:\n", mode=0o644)
    for folder in ("usr/local/etc/haproxy", "var/lib/haproxy"):
        layer.add(folder, kind=tarfile.DIRTYPE)
    command = {"Entrypoint": ["docker-entrypoint.sh"], "Cmd": ["haproxy", "-f", "/usr/local/etc/haproxy/haproxy.cfg"]}
    return manifest([busybox(), layer.store()], **command, User="haproxy", WorkingDir="/var/lib/haproxy", StopSignal="SIGUSR1")


def _mariadb_image(_name):
    layer = Layer()
    layer.copy(*(shutil.which(tool, path="/usr/sbin:/usr/bin") for tool in MARIADB_TOOLS.split()))
    layer.copy_tree("/usr/share/mysql", r"/mysql/(?!english|charsets)[a-z]+/")
    for folder in ("run/mysqld", "usr/lib/mysql/plugin"):
        layer.add(folder, kind=tarfile.DIRTYPE, mode=0o1777)
    layer.copy(FILES / "mariadb.sh", to="usr/local/bin/docker-entrypoint.sh")
    return manifest([debian(), layer.store()], Cmd=["docker-entrypoint.sh"])


def _cloudnative_pg_image(name):
    """The operator copies its program into each Pod of a cluster."""
    layer = _root_layer()
    layer.copy(programs.find(name), to="operator/manager_amd64")
    layer.add("manager", kind=tarfile.SYMTYPE, link="operator/manager_amd64")
    return manifest([layer.store()], WorkingDir="/")


def _argocd_image(name):
    """One program is each server of Argo CD, by the name with which it is called. So is Debian's redis-check-rdb the server of Redis."""
    layer = Layer()
    for program in (name, "helm", "kustomize"):
        layer.copy(programs.find(program), to=f"usr/bin/{program}")
    for server in ("application-controller", "applicationset-controller", "repo-server"):
        layer.add(f"usr/bin/argocd-{server}", kind=tarfile.SYMTYPE, link=name)
    layer.copy("/usr/bin/redis-check-rdb", to="usr/bin/redis-server")
    layer.copy("/usr/bin/git", "/usr/lib/git-core/git-remote-http")
    return manifest([busybox(), layer.store()], ["ARGOCD_GPG_ENABLED=false", "ARGOCD_LOG_FORMAT=text", *GO_VARIABLES])


def _cilium_image(_name):
    """The agent compiles its programs for the kernel when it starts, and the chart runs scripts of the release."""
    layer, release = Layer(), programs.find("cilium-agent").parent
    for program in ("cilium-agent", "cilium-dbg", "cilium-health-responder"):
        layer.copy(programs.find(program), to=f"usr/bin/{program}")
    layer.copy(programs.find("cilium-cni"), to="opt/cni/bin/cilium-cni")
    layer.copy("/usr/lib/cni/loopback", to="cni/loopback")
    layer.copy("/usr/bin/clang-19", to="usr/bin/clang")
    layer.copy("/usr/bin/mount")
    layer.copy_iptables()
    for script in release.glob("*.sh"):
        layer.add(script.name, script.read_bytes())
    for source in release.glob("bpf/**/*.[ch]"):
        layer.copy(source, to=Path("var/lib/cilium", source.relative_to(release)))
    return manifest([debian(), layer.store()], GO_VARIABLES)


def _sealed_secrets_image(name):
    """Without optimisation, a key of the usual size takes long."""
    layer = Layer()
    layer.copy(programs.find(name), to="usr/local/bin/controller")
    return manifest([busybox(), layer.store()], ["SEALED_SECRETS_KEY_SIZE=2048", *GO_VARIABLES], Entrypoint=["controller"], User="1001")


def _secret_controller_image(name):
    layer = Layer()
    layer.copy(programs.find(name), to=f"usr/bin/{name}")
    return manifest([busybox(), layer.store()], GO_VARIABLES, Entrypoint=[f"/usr/bin/{name}"], User="1000")


def _image_with_volume(_name):
    layer = Layer()
    layer.add("srv/data/example.db", b"of the image\n")
    return manifest([busybox(), layer.store()], Volumes={"/srv/data": {}})


RECIPES = {
    "declares-volume": _image_with_volume,
    "argocd": _argocd_image,
    "pause": lambda _name: manifest([busybox()], Entrypoint=["sleep", "inf"]),
    "busybox": lambda _name: manifest([busybox()], Cmd=["sh"]),
    "haproxy": _haproxy_image,
    "postgres": _postgres_image,
    "mariadb": _mariadb_image,
    "sealed-secrets-controller": _sealed_secrets_image,
    **dict.fromkeys(("cert-manager-controller", "external-secrets"), _secret_controller_image),
    "cloudnative-pg": _cloudnative_pg_image,
    "mirrored-coredns": lambda _name: _program_image("coredns"),
    "coredns": _coredns_image,
    "cilium-double": lambda _name: _kubernetes_image("kube-proxy"),
    "cilium-operator-generic": _program_image,
    "cilium": _cilium_image,
    **dict.fromkeys(("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubelet"), _kubernetes_image),
    **dict.fromkeys(("kustomize-controller", "local-path-provisioner", "restic", "traefik"), _program_image),
}


@cache
def _image(key):
    """The digest of the manifest. An image is made when it is first pulled."""
    return RECIPES[key](key) if key else manifest([debian()], Cmd=["/app/web.py"])


def by_name(name):
    return _image(next((key for key in RECIPES if key in name), ""))


def with_variables(digest, variables):
    """The digest of an image that differs from another one only in its environment."""
    original = json.loads(blobs[digest])
    settings = json.loads(blobs[original["config"]["digest"]])["config"]
    _path, *environment = settings.pop("Env")
    environment += [f"{name}={value}" for name, value in variables.items()]
    return manifest(original["layers"], environment, **settings)
