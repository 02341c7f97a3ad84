"""A CSI node plugin that mounts a file through a loop device: an RBD image behind rbd-fuse, because not every kernel has `rbd`, or a plain file.

    /usr/bin/python3 csi_plugin.py DRIVER NODE PROCESS SOCKET rbd|files FOLDER

It mounts in the namespaces of PROCESS, the node. rbd-fuse stays outside them: as their last process, it would wait for its own file system.
"""

import json
import os
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import grpc


def encode(*texts):
    """A message of Protocol Buffers whose fields 1, 2, … are these short texts."""
    return b"".join(bytes([number << 3 | 2, len(text)]) + text.encode() for number, text in enumerate(texts, 1))


def decode(message):
    """The fields of a message by their numbers. The requests of the kubelet have only numbers and fields with a length."""
    stream, fields = iter(message), {}

    def number():
        byte = next(stream)
        return byte if byte < 128 else byte - 128 + (number() << 7)

    for tag in stream:
        value = number()
        fields[tag >> 3] = bytes(next(stream) for _ in range(value)).decode("latin-1") if tag & 7 else value
    return fields


def run(*command):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


class Files:
    """Volumes whose handle is the name of a file in the folder."""

    def __init__(self, folder):
        self._folder = folder

    def open(self, handle):
        return self._folder / handle

    def look_for_other_writers(self, handle):
        """The judge sees these by their mounts."""

    def close(self, handle):
        """The loop device ends with its mount."""


class RbdImages:
    """Volumes whose handle is POOL/IMAGE. The folder gets the open images, and `second-writers` a line for each that another client had open too."""

    def __init__(self, folder):
        self._folder, self._clients = folder, {}

    def open(self, handle):
        pool, image = handle.split("/")
        mapped = self._folder / image
        mapped.mkdir(exist_ok=True)
        client = self._clients[handle] = subprocess.Popen(["rbd-fuse", "-f", "-p", pool, "-r", image, "-c", os.environ["CEPH_CONF"], mapped])
        while not mapped.is_mount() and client.poll() is None:
            time.sleep(0.1)  # rbd-fuse does not report when it has mounted
        return mapped / image

    def look_for_other_writers(self, handle):
        if len(watchers := json.loads(run("rbd", "status", handle, "--format=json"))["watchers"]) > 1:
            with (self._folder / "second-writers").open("a") as file:
                file.write(f"{handle} is open at {watchers}\n")

    def close(self, handle):
        if handle in self._clients:
            run("umount", "--lazy", self._folder / handle.partition("/")[2])
            self._clients.pop(handle).wait()


class Mounts:
    """The mounts of a node that has the programs of this computer."""

    def __init__(self, process):
        self._process = process
        self._in_node = ("nsenter", f"--mount=/proc/{process}/ns/mnt", f"--pid=/proc/{process}/ns/pid_for_children")

    def has(self, path):
        return f" {path} " in Path(f"/proc/{self._process}/mountinfo").read_text()

    def add_device(self, device, path):
        run(*self._in_node, "mount", device, path)

    def bind(self, source, path, *, read_only):
        if not self.has(path):
            run(*self._in_node, "mkdir", "-p", path)
            run(*self._in_node, "mount", "-o", "bind", source, path)
        if read_only:
            run(*self._in_node, "mount", "-o", "remount,bind,ro", source, path)

    def remove(self, path):
        if self.has(path):
            run(*self._in_node, "umount", path)


class MountsOfTalos(Mounts):
    """Real Talos has only BusyBox, and its root may not mount a device."""

    def __init__(self, process):
        super().__init__(process)
        self._in_node += (f"--user=/proc/{process}/ns/user", "/usr/local/libexec/busybox")

    def add_device(self, device, path):
        passing = (sys.executable, "-I", Path(__file__).parent / "talos_files/pass_mount.py")
        with tempfile.TemporaryDirectory() as folder:
            run("unshare", "--mount", "sh", "-c", 'mount "$0" "$1" && shift && exec "$@"', device, folder, *passing, folder, self._process, path)


class Plugin(grpc.GenericRpcHandler):
    """The calls of one kubelet. Field 1 of each request is the handle of a volume."""

    def __init__(self, driver, node, mounts, volumes):
        self._mounts = mounts
        self._volumes = volumes
        self._calls = {
            "GetInfo": lambda _request: encode("CSIPlugin", driver, "", "1.0.0"),
            "NotifyRegistrationStatus": lambda _request: None,
            "NodeGetInfo": lambda _request: encode(node),
            "NodeGetCapabilities": lambda _request: b"\x0a\x04\x0a\x02\x08\x01",  # STAGE_UNSTAGE_VOLUME
            "NodeStageVolume": lambda request: self._stage(request[1], request[3]),
            "NodePublishVolume": lambda request: mounts.bind(request[3], request[4], read_only=request.get(6)),
            "NodeUnpublishVolume": lambda request: mounts.remove(request[2]),
            "NodeUnstageVolume": lambda request: self._unstage(request[1], request[2]),
        }

    def service(self, details):
        call = self._calls.get(details.method.rpartition("/")[2])
        return call and grpc.unary_unary_rpc_method_handler(lambda request, _context: call(decode(request)) or b"")

    def _stage(self, handle, path):
        if self._mounts.has(path):
            return
        # While the device is open here, `--detach` only marks it. It then ends with its last user, even if the test is killed.
        with Path(run("losetup", "--find", "--show", self._volumes.open(handle))).open("rb") as device:
            run("losetup", "--detach", device.name)
            self._volumes.look_for_other_writers(handle)
            if not any(device.read(4096)):
                run("mkfs.ext4", "-q", "-E", "nodiscard", device.name)
            self._mounts.add_device(device.name, path)

    def _unstage(self, handle, path):
        self._mounts.remove(path)
        self._volumes.close(handle)


def main(driver, node, process, socket, kind, folder):
    volumes = {"rbd": RbdImages, "files": Files}[kind](Path(folder))
    mounts = Mounts(process) if Path(f"/proc/{process}/ns/user").samefile("/proc/self/ns/user") else MountsOfTalos(process)
    server = grpc.server(ThreadPoolExecutor(4), [Plugin(driver, node, mounts, volumes)])
    os.umask(0)  # the kubelet of Talos is another user of this computer
    os.chdir(Path(socket).parent)  # the whole path can be too long for a socket
    server.add_insecure_port(f"unix:{Path(socket).name}")
    server.start()
    server.wait_for_termination()


if __name__ == "__main__":
    main(*sys.argv[1:])
