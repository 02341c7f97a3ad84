"""The Pods of a copy: a sender and a receiver that run the program in `volume_copy/`."""

from __future__ import annotations

import json
import shlex
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from portkey_migrate.apps.storage.helper_pods import DEADLINE, placed
from portkey_migrate.core.cluster.names import COPY_LABEL, FENCE, MADE_BY, WITHOUT_HELPER_PODS
from portkey_migrate.core.model import Fields, escape_key, unflatten, value_at
from portkey_migrate.data.copy.volume_copy import ENVIRONMENT
from portkey_migrate.data.copy.volume_copy.tree import KEPT

CONTAINER = "copy"
KEPT_IN = "/kept"  # where a receiver has the claim for what it replaces
#: The annotation of the sender that asks for a pass. The kubelet writes it to a file at once, while a ConfigMap can take a minute.
REQUEST = "portkey-migrate.io/pass"
REQUEST_FIELD = f"metadata.annotations.{escape_key(REQUEST)}"
_LABEL_FIELD = f"metadata.labels.{escape_key(COPY_LABEL)}"


def sender(helper: str, claim: str, sent: Fields, side: str, request: str) -> Fields:
    """`sent`: what `CopyVolume.sent_only` returns."""
    item = {"path": "pass", "fieldRef": {"fieldPath": f"metadata.annotations['{REQUEST}']"}}
    arguments = ["serve", "--request", "/request/pass", *(["--idle", str(sent["idle"])] if sent.get("idle") else [])]
    return {REQUEST_FIELD: request, **_pod(helper, claim, sent, side, arguments, {"request": {"downwardAPI": {"items": [item]}}})}


def writer(helper: str, claim: str, sent: Fields, side: str, command: str) -> Fields:
    """`command`: `receive` or `restore`."""
    kept = {"kept": {"persistentVolumeClaim": {"claimName": sent["keep_in"]}}} if sent.get("keep_in") else {}
    return _pod(helper, claim, sent, side, [command, *(["--keep-in", KEPT_IN] if kept else [])], kept)


def _pod(helper: str, claim: str, sent: Fields, side: str, arguments: Sequence[str], more: Mapping[str, Mapping[str, Any]]) -> Fields:
    """`more`: further volumes by name. Each is mounted at /NAME."""
    volumes: dict[str, Mapping[str, Any]] = {
        "volume": {"persistentVolumeClaim": {"claimName": claim}},
        "program": {"configMap": {"name": helper}},
        "key": {"secret": {"secretName": helper}},
        "state": {"emptyDir": {}},
        **more,
    }
    written = ("state",) if arguments[0] == "serve" else ("state", "volume", "kept")
    paths = {name: "/program/volume_copy" if name == "program" else f"/{name}" for name in volumes}
    container: dict[str, Any] = {
        "name": CONTAINER,
        "image": sent["image"],
        "workingDir": "/program",
        "command": ["python3", "-B", "-m", "volume_copy"],
        "args": ["--folder", "/volume", "--key", "/key/key", "--state", "/state", *arguments],
        "env": [{"name": name, "value": value} for name, value in ENVIRONMENT.items()],
        "volumeMounts": [{"name": name, "mountPath": path, "readOnly": name not in written} for name, path in paths.items()],
    }
    spec = {"containers": [container], "volumes": [{"name": name, **source} for name, source in volumes.items()]}
    return {_LABEL_FIELD: helper, **placed(spec, sent.get(side) or {})}


def fits(receiver: Mapping[str, Any], sent: Fields) -> bool:
    """Whether a receiver has the place for kept files that the plan names now."""
    kept = next((volume for volume in value_at(receiver, "spec.volumes") or () if volume["name"] == "kept"), None)
    return bool((value_at(kept, "persistentVolumeClaim.claimName") or "") == sent.get("keep_in", ""))


# ---- the same as commands, for the rollback runbook ----


def running(name: str, claim: str, image: str, command: Sequence[str]) -> dict[str, Any]:
    """The spec of a Pod that has the claim at /volume."""
    container = {"name": name, "image": image, "command": command, "volumeMounts": [{"name": "volume", "mountPath": "/volume"}]}
    return {"containers": [container], "volumes": [{"name": "volume", "persistentVolumeClaim": {"claimName": claim}}]}


def run_by_hand(pod: str, claim: str, image: str, command: Sequence[str], place: Fields) -> list[str]:
    spec = {"activeDeadlineSeconds": DEADLINE, **running(pod, claim, image, command), **place}
    overrides = json.dumps({"metadata": {"annotations": {MADE_BY: "by-hand"}}, "spec": spec}, separators=(",", ":"))
    return ["run", pod, f"--image={image}", "--restart=Never", f"--overrides={overrides}"]


def deletion_of_kept(kept: str) -> list[str]:
    """The command that deletes an archive with its large files, or a folder with its blocks. It follows no link of the app."""
    top, _, name = f"/volume/{kept}".rpartition("/")
    if name.endswith(".tar"):
        return ["find", top, "-maxdepth", "1", "-name", f"{name.removesuffix('tar')}*", "-delete"]
    names = shlex.join([name, f"{name}-blocks"])
    return ["sh", "-c", f'[ -e "$0" ] || exit 0; [ ! -L "$0" ] && cd "$0" && rm -rf -- {names} && {{ rmdir "$0" 2>/dev/null || true; }}', top]


def commands_by_hand(
    helper: str, claim: str, image: str, sender: Sequence[str], receiver: Sequence[str], *, has_earlier_fence: bool
) -> Iterator[Sequence[str]]:
    """Copies the files while the app is stopped on both clusters. The checksums show whether `kubectl exec` has lost the end of the archive.

    `sender` and `receiver`: how a kubectl command for that side begins.
    """
    pod, archive = f"{helper}-by-hand", f"{claim}.tar"
    aside = f"mkdir $old && find . -mindepth 1 -maxdepth 1 ! -name '{KEPT}*' -exec mv -t $old {{}} +"
    keep = f"cd /volume && umask 077 && old={KEPT}-by-hand-$(date +%s) && {aside} && tar -cSf $old.tar $old && sync && rm -r $old"
    for kubectl in (sender, receiver):
        yield [*kubectl, "delete", "pod", helper, "--ignore-not-found"]  # of a copy that `migrate` has begun
        if has_earlier_fence:
            yield [*kubectl, "patch", "resourcequota", FENCE, "--type=merge", "-p", json.dumps(unflatten(WITHOUT_HELPER_PODS), separators=(",", ":"))]
        yield [*kubectl, *run_by_hand(pod, claim, image, ["sleep", "86400"], {})]
        yield [*kubectl, "wait", "--for=condition=Ready", f"pod/{pod}", "--timeout=5m"]
    read, write = shlex.join([*sender, "exec", pod, "--"]), shlex.join([*receiver, "exec", "-i", pod, "--"])
    yield ["sh", "-c", f"{read} tar -C /volume -cf - . > {shlex.quote(archive)}"]
    yield [*sender, "exec", pod, "--", "sh", "-c", "tar -C /volume -cf - . | sha256sum"]
    yield ["openssl", "dgst", "-sha256", "-r", archive]  # continue only if both are equal; not every Mac has sha256sum
    yield ["sh", "-c", f"{write} sh -c 'cat > /tmp/archive && sha256sum /tmp/archive' < {shlex.quote(archive)}"]  # and this one too
    yield [*receiver, "exec", pod, "--", "sh", "-c", f"{keep} && tar -C /volume -xpf /tmp/archive && sync"]
    for kubectl in (sender, receiver):
        yield [*kubectl, "delete", "pod", pod, "--wait"]
