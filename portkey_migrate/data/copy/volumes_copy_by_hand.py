"""The copy of a volume as commands, for the rollback runbook."""

from __future__ import annotations

import json
import shlex
from collections.abc import Iterator, Sequence

from portkey_migrate.apps.storage.helper_pods import DEADLINE
from portkey_migrate.core.cluster.names import FENCE, MADE_BY, WITHOUT_HELPER_PODS
from portkey_migrate.core.model import unflatten
from portkey_migrate.data.copy.volume_copy.tree import KEPT


def commands(
    helper: str, claim: str, image: str, sender: Sequence[str], receiver: Sequence[str], *, has_earlier_fence: bool
) -> Iterator[Sequence[str]]:
    """Copies the files while the app is stopped on both clusters. The checksums show whether `kubectl exec` has lost the end of the archive.

    `sender` and `receiver`: how a kubectl command for that side begins.
    """
    pod, archive = f"{helper}-by-hand", f"{claim}.tar"
    keep = f"cd /volume && old={KEPT}/by-hand-$(date +%s) && mkdir -p $old && find . -mindepth 1 -maxdepth 1 ! -name {KEPT} -exec mv -t $old {{}} +"
    mounted = {"name": "volume", "persistentVolumeClaim": {"claimName": claim}}
    container = {"name": pod, "image": image, "command": ["sleep", "86400"], "volumeMounts": [{"name": "volume", "mountPath": "/volume"}]}
    spec = {"activeDeadlineSeconds": DEADLINE, "containers": [container], "volumes": [mounted]}
    overrides = json.dumps({"metadata": {"annotations": {MADE_BY: "by-hand"}}, "spec": spec}, separators=(",", ":"))
    for kubectl in (sender, receiver):
        yield [*kubectl, "delete", "pod", helper, "--ignore-not-found"]  # of a copy that `migrate` has begun
        if has_earlier_fence:
            yield [*kubectl, "patch", "resourcequota", FENCE, "--type=merge", "-p", json.dumps(unflatten(WITHOUT_HELPER_PODS), separators=(",", ":"))]
        yield [*kubectl, "run", pod, f"--image={image}", "--restart=Never", f"--overrides={overrides}"]
        yield [*kubectl, "wait", "--for=condition=Ready", f"pod/{pod}", "--timeout=5m"]
    read, write = shlex.join([*sender, "exec", pod, "--"]), shlex.join([*receiver, "exec", "-i", pod, "--"])
    yield ["sh", "-c", f"{read} tar -C /volume -cf - . > {shlex.quote(archive)}"]
    yield [*sender, "exec", pod, "--", "sh", "-c", "tar -C /volume -cf - . | sha256sum"]
    yield ["sha256sum", archive]  # continue only if both are equal
    yield ["sh", "-c", f"{write} sh -c 'cat > /tmp/archive && sha256sum /tmp/archive' < {shlex.quote(archive)}"]  # and this one too
    yield [*receiver, "exec", pod, "--", "sh", "-c", f"{keep} && tar -C /volume -xpf /tmp/archive && sync"]
    for kubectl in (sender, receiver):
        yield [*kubectl, "delete", "pod", pod, "--wait"]
