"""Helm gets the values that K3s has when it runs, and an app waits for the settings that it names."""

import json
from dataclasses import replace

import pytest

from portkey_migrate.apps.platform.carried import release_overrides, settings_are_on_target
from portkey_migrate.commands.session.commands import CommandFailed, Commands
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import Change, Cluster, Observation, Plan, Ref, Task, tasks
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.ports import CommandResult, Ports
from portkey_migrate.inspection.objects.writers import SEALING_KEY
from portkey_migrate.moves.kinds import APPS
from tests.support.fake_cluster import FakeCluster
from tests.support.manifests import ingress, manifest

HELM = ("helm", "upgrade", "door", "./chart", "--values", "k3s:Application/argocd/door")


def run_helm(console, options, *words):
    """Returns the arguments and the values of a Helm that prints its values. `options`: of the Application; None: there is none."""
    source, calls = FakeCluster([manifest("Application/argocd/door", {"source": {"helm": options}})] if options else []), []

    def run(argv, _timeout, stdin, attended):
        calls.append((argv[4:], json.loads(stdin)))
        attended.output(stdin)
        return CommandResult(0, "", "")

    ports = Ports(console.clock, None, None, run, None, None)
    console.state.mkdir(mode=0o700, exist_ok=True)
    commands = Commands(ports, console.settings, console.state, console.state, console.settings.contexts, system={"source": source}.get)
    commands.send(Change(Ref("commands", "Run", "", "door"), {}, {}, {"run": [(*HELM, *words)], "timeout": 60}), Observation(None), "1")
    return calls[0]


def test_values_of_an_application_reach_helm_only_through_its_input(console):
    options = {"values": "greeting: hunter2-hunter2\ntcp: {22: a}\nloadBalancerIP: 192.0.2.1", "parameters": [{"name": "tcp.on", "value": "true"}]}
    arguments, values = run_helm(console, options, "--set-json", "loadBalancerIP=null")
    assert (arguments, values) == (["--values", "-"], {"greeting": "hunter2-hunter2", "tcp": {"22": "a", "on": True}})
    assert '"greeting": "***"' in console.logs()["door-1.log"]


def test_helm_does_not_start_with_an_override_that_opens_a_private_service(console):
    options = {"valuesObject": {"service": {"loadBalancerClass": "tailscale"}}}
    with pytest.raises(CommandFailed, match=r"Delete `service\.loadBalancerClass: null`"):
        run_helm(console, options, "--set-json", "service.loadBalancerClass=null")
    assert run_helm(console, options)[1] == options["valuesObject"]


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (None, "K3s has no Application/argocd/door"),
        ({"values": "a: [hunter2"}, "on K3s cannot be read$"),
        ({"valuesObject": {"service": {"loadBalancerIP": "192.0.2.1"}}}, "Add `service.loadBalancerIP: null`"),
    ],
)
def test_helm_does_not_start_without_the_values_or_with_an_address_of_k3s(console, options, message):
    with pytest.raises(CommandFailed, match=message):
        run_helm(console, options)


@pytest.mark.parametrize(
    ("user", "setting"),
    [
        (ingress("wiki", "wiki", annotations={"cert-manager.io/cluster-issuer": "a"}), manifest("ClusterIssuer.cert-manager.io//a")),
        (manifest("Certificate/wiki/wiki", {"issuerRef": {"kind": "ClusterIssuer", "name": "a"}}), manifest("ClusterIssuer.cert-manager.io//a")),
        (
            manifest("ExternalSecret/wiki/wiki", {"secretStoreRef": {"kind": "ClusterSecretStore", "name": "a"}}),
            manifest("ClusterSecretStore.external-secrets.io//a"),
        ),
        (manifest("SealedSecret.bitnami.com/wiki/wiki"), manifest("Secret/kube-system/a", labels={SEALING_KEY: "active"})),
    ],
)
def test_app_waits_for_the_setting_that_it_names(user, setting):
    name = str(ObjectKey.of(setting))

    def is_forbidden(*_):
        raise Unreachable("it is forbidden", status=403)

    def verdict(on_talos, *, may_list=True, **changes):
        systems = {"source": FakeCluster([user, setting]), **({} if on_talos is None else {"target": FakeCluster(on_talos)})}
        if not may_list:
            systems["target"].list = is_forbidden
        plan = replace(Plan("", "UTC", Cluster("k3s"), Cluster("talos"), {}, {}, {}, (), {}, "", ""), **changes)
        inventory = replace(APPS.typical("wiki", "none"), owned=(str(ObjectKey.of(user)),))
        return settings_are_on_target(
            Context("app/wiki", "", None, systems, None, None, inventory=inventory, migration=NothingBegun(), plan=plan)
        ).verdict

    assert (verdict([]), verdict([setting]), verdict([], leave_behind={"objects": [name]})) == ("block", "ok", "ok")
    assert verdict([], may_list=False) == "unknown"
    assert (verdict(None), verdict(None, tasks={"copy": Task("copy", "copy-settings", copies=(name,))})) == ("warn", "ok")


@pytest.mark.parametrize(
    ("spec", "patch"),
    [
        ({"values": {"loadBalancerIP": "192.0.2.1"}, "valuesFrom": [{"name": "more"}]}, {"loadBalancerIP": None}),
        ({"valuesFrom": [{"name": "more"}]}, None),
        ({"values": {"loadBalancerIP": "192.0.2.1"}, "valuesFrom": [{"name": "more", "targetPath": "loadBalancerIP"}]}, None),
    ],
)
def test_release_goes_to_flux_only_if_a_patch_can_remove_the_address_of_k3s(spec, patch):
    command = (*HELM[:-1], "k3s:release/edge/door", "--set-json", "loadBalancerIP=null")
    task = Task("install-door", "run", commands=tasks.Commands(run=(command,)))
    assert release_overrides([task], manifest("HelmRelease/edge/door", spec)) == patch
