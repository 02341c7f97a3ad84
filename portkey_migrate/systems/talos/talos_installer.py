"""Finds the image from which a machine installs Talos, in the plan and in the operator's patches or configuration."""

from __future__ import annotations

from typing import NamedTuple

from portkey_migrate.core.model import Node, Plan, value_at
from portkey_migrate.systems.talos.configuration import default_installer
from portkey_migrate.systems.talos.documents import documents_of

_REGISTRY_SETTINGS = ("RegistryMirrorConfig", "RegistryAuthConfig")


class Installer(NamedTuple):
    image: str  # "": the operator's own configuration names none
    has_own_access: bool  # the machine has a mirror or credentials, so it can find an image that this computer does not


def installer_of(node: Node, plan: Plan) -> Installer:
    documents = documents_of(node, plan)
    planned = "" if node.config else node.machine.installer or default_installer(plan.target.facts.get("talos", ""))
    named = [str(image) for document in documents if (image := value_at(document, "machine.install.image"))]
    has_own_access = any(document.get("kind") in _REGISTRY_SETTINGS or value_at(document, "machine.registries") for document in documents)
    return Installer([planned, *named][-1], has_own_access)
