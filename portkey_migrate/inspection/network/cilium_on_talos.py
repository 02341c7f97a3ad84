"""The settings that Cilium has on Talos, or will get from the plan, and the remedy that changes one of them."""

from collections.abc import Mapping
from pathlib import Path

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.hints import FileEdit, Fix, file_lines
from portkey_migrate.core.model.tasks import IN_THE_PLAN
from portkey_migrate.inspection.network.plugins import cilium_settings
from portkey_migrate.systems import cilium
from portkey_migrate.systems.kube.clients import HELM_CLI, KUBECTL


def _running(context: Context) -> Mapping[str, str]:
    settings = cilium_settings(context, "target") if context.has_target else {}
    return settings if cilium.REPLACES_KUBE_PROXY in settings else {}


def settings_on_talos(context: Context) -> Mapping[str, str]:
    """The keys of the ConfigMap `cilium-config`. It is empty if Talos has no Cilium, and the plan installs none."""
    return _running(context) or cilium.planned_settings(context.plan)


def how_to_set(context: Context, line: str) -> list[Fix]:
    """`line` is a line for a file with Helm values. The agents read their settings only when they start."""
    installation = next(reversed(cilium.installations(context.plan)), None)
    files = [file for file in (installation.values_of("--values") if installation else ()) if file.startswith(IN_THE_PLAN)]
    place = files[-1].removeprefix(IN_THE_PLAN) if files else "Cilium's Helm values"
    fixes = [FileEdit(f"set this in {place}:"), *file_lines(line)]
    if not _running(context):
        return fixes
    namespace = installation.key.namespace if installation else "kube-system"
    restart = Fix(to_copy=KUBECTL.line(context, "target", namespace, "rollout", "restart", "daemonset/cilium"))
    if installation is None or not (files and installation.is_plain and installation.version):
        return [*fixes, Fix("then upgrade the release as you installed it, and restart Cilium:"), restart]
    repository = [f"--repo={address}" for address in installation.values_of("--repo")]
    chart = (installation.chart, *repository, f"--version={installation.version}")
    values = ("--reuse-values", f"--values={Path(context.plan.home, place)}")
    upgrade = Fix(to_copy=HELM_CLI.line(context, "target", namespace, "upgrade", cilium.RELEASE, *chart, *values))
    return [*fixes, Fix(f"then apply it and restart Cilium. If you have upgraded Cilium, replace {installation.version}:"), upgrade, restart]
