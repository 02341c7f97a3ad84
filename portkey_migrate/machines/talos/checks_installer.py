"""Checks of the image that installs Talos."""

from __future__ import annotations

import re

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.model.results import CheckResult, block, ok, skip, unknown, warn, worst_of
from portkey_migrate.machines.talos.discovery import address_of
from portkey_migrate.systems.registry import REGISTRY, parse
from portkey_migrate.systems.talos.talos_installer import Installer, installer_of

_PLATFORM = re.compile(r"/([a-z]+)-installer\b")  # in the name of an image of factory.talos.dev


@check(scenario="installer-of-another-platform", reads=("talos",), sources="facts/talos#platforms")
def installer_fits_the_machine(context: Context) -> CheckResult:
    """The installer of the plan is for the same platform as the image that the machine was started from."""
    if context.node is None:
        return unknown("only a node has a machine", cluster="talos")
    if context.node.config:
        return skip("your own machine configuration names the installer", cluster="talos")
    name, address = context.node.name, address_of(context, context.node)
    installer = context.node.machine.installer
    wanted = _PLATFORM.search(installer)
    if wanted is None:
        return skip("the name of the installer contains no platform", value=installer, cluster="talos")
    found = context.ask("talos", "platform", address=address)["platform"]
    values = {"value": found, "threshold": wanted[1], "cluster": "talos"}
    if found and found != wanted[1]:
        fix = f"machines: {{installer: {installer.replace(f'{wanted[1]}-installer', f'{found}-installer')}}} # in phases/migration.yaml"
        return block(f"{name} was started from an image for the platform {found}, and the installer of the plan is for {wanted[1]}", fix, **values)
    return ok(f"both are for the platform {wanted[1]}", **values)


@check(scenario="installer-missing", reads=(REGISTRY,), sources="facts/talos#the-installer-image")
def installer_image_exists(context: Context) -> CheckResult:
    """The registry has the installer image of the node (for a task: of all). It only warns if this computer cannot find that out."""
    plan = context.plan
    if plan is None:
        return unknown("the plan's nodes are not known here", cluster=REGISTRY)
    nodes = [context.node] if context.node is not None else plan.nodes.values()
    results = [_look_for(installer, context) for installer in sorted({installer_of(node, plan) for node in nodes}) if installer.image]
    return worst_of(results, skip("no machine configuration names an installer", cluster=REGISTRY))


def _look_for(installer: Installer, context: Context) -> CheckResult:
    image, fix = parse(installer.image), "correct `installer` in phases/migration.yaml, or `machine.install.image` in your own files"
    values = {"value": installer.image, "cluster": REGISTRY}
    if image is None:
        return block(f"{installer.image} is no name of an image", fix, **values)
    try:
        exists = context.ask(REGISTRY, "has", image=image)["exists"]
    except Unreachable as error:
        return warn(f"it is not known whether the installer {installer.image} exists: {error.what}", **values)
    if exists:
        return ok(f"{image.host} has the installer", **values)
    missing = f"{image.host} does not have the installer {installer.image}"
    if installer.has_own_access:
        return warn(f"{missing}, unless the machine finds it with its own mirror or credentials", fix, **values)
    return block(missing, fix, **values)
