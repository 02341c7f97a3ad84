"""The durations in the lab. Change a range only with a measurement.

The sources: facts/simplifications#durations.

Each purpose has its own random numbers (`world.rng("latency:NAME")`), so a retry of `migrate` does not change when a Pod starts.
"""

from typing import NamedTuple


class Range(NamedTuple):
    low: float  # seconds
    high: float


RANGES: dict[str, Range] = {
    "api-read": Range(0.002, 0.020),
    "api-write": Range(0.005, 0.040),
    "api-reply": Range(0.001, 0.005),
    "watch-line": Range(0.001, 0.010),
    "fetch": Range(0.003, 0.030),
    "pod-end": Range(1.0, 8.0),
    "pod-start": Range(1.0, 4.0),
    "pod-ready": Range(1.0, 6.0),
    "detach": Range(0.4, 0.7),
    "attach": Range(2.0, 8.0),
    "image-pull": Range(3.0, 20.0),
    "endpoints": Range(0.1, 1.0),
    "ingress-reload": Range(0.5, 3.3),
    "relay-probe": Range(1.0, 3.0),
    "traefik": Range(0.1, 0.2),
    "flux": Range(0.1, 1.0),
    "local-path": Range(1.0, 5.0),
    "volume-available": Range(0.3, 16.0),
    "argo-operation": Range(0.5, 10.0),
    "backup": Range(30.0, 180.0),
    "dump": Range(2.0, 20.0),
    "job": Range(10.0, 60.0),
    "backup-jitter": Range(0.0, 90.0),
    "rbd": Range(0.3, 0.6),
    "vm-snapshot": Range(5.0, 60.0),
    "vm-start": Range(1.0, 4.0),
    "vm-config": Range(0.5, 3.0),
    "machine-boot": Range(20.0, 60.0),
    "machine-shutdown": Range(5.0, 30.0),
    "k3s-stop": Range(1.0, 10.0),
    "etcd-snapshot": Range(1.0, 5.0),
    "ssh": Range(0.1, 0.6),
    "k3s-start": Range(10.0, 30.0),
    "certificate": Range(30.0, 120.0),
    "helm": Range(2.0, 8.0),
    "kubectl": Range(0.05, 0.3),
    "ansible": Range(5.0, 20.0),
    "talosctl": Range(0.05, 0.3),
    "restic": Range(0.5, 2.0),
    "talos-boot": Range(10.0, 30.0),
    "talos-install": Range(30.0, 120.0),
    "etcd-join": Range(5.0, 30.0),
    "kubernetes-start": Range(20.0, 60.0),
    "controller": Range(0.005, 0.050),
    "scheduler": Range(0.005, 0.030),
}
#: For `migrate lab up`: the Pods of a small app, as measured with real kubelets. Rehearsals keep the wide ranges, in which races show.
OF_A_SMALL_APP: dict[str, Range] = {
    "pod-end": Range(0.5, 1.8),
    "pod-start": Range(0.5, 0.9),
    "pod-ready": Range(1.0, 1.0),
}
