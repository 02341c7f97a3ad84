"""The labels and annotations that releases up to 0.4.0 left out of a copy, and that a copy has today."""

from collections.abc import Mapping
from typing import Any

from portkey_migrate.core.model import Fields, split_path
from portkey_migrate.core.model.changes import annotation_path

_OF_ENGINES = ("argocd.argoproj.io/", "kustomize.toolkit.fluxcd.io/")
#: 0.5.0 left out such labels too.
_OF_LOAD_BALANCERS = ("metallb.io/", "metallb.universe.tf/", "io.cilium/lb-ipam", "lbipam.cilium.io/", "kube-vip.io/")
_OF_THE_GENERATOR = "secret-generator.v1.mittwald.de/"


def without_settings_of_engines(content: Fields) -> dict[str, Any]:
    """For comparisons: the digests in their journals, and the copies that they have made, lack these."""
    left_out = (*_OF_ENGINES, *_OF_LOAD_BALANCERS)
    return {path: value for path, value in content.items() if not (path.startswith("metadata.") and split_path(path)[-1].startswith(left_out))}


def annotations_left_out(original: Mapping[str, Any]) -> dict[str, Any]:
    """Those that no deployer brings back. Without them, the password of a Secret is generated again when its manifest is applied."""
    annotations = original["metadata"].get("annotations") or {}
    return {annotation_path(name): value for name, value in annotations.items() if name.startswith(_OF_THE_GENERATOR)}
