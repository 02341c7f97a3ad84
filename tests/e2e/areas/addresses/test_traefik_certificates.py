"""The certificates that the real Traefik has ordered from Pebble with the HTTP challenge reach Talos, which orders none."""

import re
import subprocess
import time
from contextlib import ExitStack
from dataclasses import replace

import pytest

from portkey_migrate.commands.session.plan_files import load_plan
from portkey_migrate.core.cluster.context import context_without_journal
from portkey_migrate.core.ports import Ports
from portkey_migrate.systems.kube.api import Kube
from portkey_migrate.systems.kube.exported import ExportedKube
from portkey_migrate.systems.local.real import RealClock, RealIds, RealRun, RealTasks, RealTransport
from portkey_migrate.systems.settings import KubeContext
from portkey_migrate.traffic.acme.stores import Stores
from portkey_migrate.traffic.acme.task import CERTIFICATES_TASK, objects_of_task
from tests.e2e import programs
from tests.e2e.case import OwnClusters
from tests.e2e.operating import PLAN_NAME
from tests.e2e.site import acme, charts
from tests.e2e.site.network import run
from tests.e2e.site.waiting import wait_for
from tests.support.homes import answer

NAME = "shop.home.arpa"
URL = f"https://{NAME}/"
TASK = "task copy-traefik-certificates"


@pytest.fixture
def pebble(site, tmp_path_factory, monkeypatch):
    monkeypatch.setitem(charts.TEMPLATES, "traefik", acme.chart_template)
    with acme.running(site, tmp_path_factory.mktemp("pebble")) as pebble:
        yield pebble


@pytest.fixture
def case(tmp_path, installed, site):
    """Neither cluster has a Traefik yet."""
    with ExitStack() as stack:
        yield OwnClusters(tmp_path, installed, site, stack, ("coredns", "local-path"))


def certificate_of(cluster):
    return acme.served_certificate(cluster.machine.address, NAME)


def deploy_the_shop(case, pebble, folder):
    """Returns its certificate."""
    acme.install_traefik(case.source, pebble, folder)
    case.site.set_address(NAME, case.source.machine.address)
    case.apply("http-challenge.yaml")
    certificate = wait_for("the first certificate", lambda: certificate_of(case.source))
    case.start_users({URL: "shop"})
    return certificate


def renew(case, cluster):
    """Returns the new certificate. The restart is the test's own."""
    old, start = certificate_of(cluster), time.time()
    acme.renew(cluster)
    new = wait_for("the renewal", lambda: (found := certificate_of(cluster)) != old and found)
    wait_for(
        "the end of the old Pod", lambda: len(cluster.kubectl("get", "pods", "-A", "-l", "app.kubernetes.io/name=traefik", "-o=name").split()) == 1
    )
    case.judge.wait_until_served({"shop"})
    case.excused_outages.append((start, time.time()))
    return new


def install_the_platform(case):
    case.init()
    assert "no Traefik on Talos takes over the resolver le" in case.do(f"advance {TASK}", status=None), "traefik-certificates-can-move has to block"
    case.do("advance task copy-platform")


def copy_back_as_the_guide_says(case):
    """K3s still has the setting of `renew`, so it also asks Pebble, whose challenge reaches Talos."""
    guide = (programs.REPOSITORY / "docs/guides/dns-and-addresses.md").read_text()
    [command] = re.findall(r"(?s)```sh\n(kubectl --context TALOS .*?)```", guide)
    command = command.replace("TALOS", case.target.machine.name).replace("K3S", case.source.machine.name)
    subprocess.run(["sh", "-c", command], env=case.environment, check=False)  # the end of the container can end the command


def test_app_with_the_http_challenge_moves_and_no_certificate_is_ordered(pebble, case, tmp_path_factory):
    first = deploy_the_shop(case, pebble, tmp_path_factory.mktemp("release"))
    keys = acme.private_keys(case.source)
    install_the_platform(case)
    case.use_printed_roles()
    screens = [case.do(f"advance {TASK}")]
    assert ("serves 1 certificate from K3s" in screens[0], certificate_of(case.target)) == (True, first)
    screens.append(case.migrate("advance app shop --to protected -y"))
    assert (case.served_by(URL), certificate_of(case.target), pebble.orders()) == ("loft", first, 1)

    renewed = renew(case, case.source)
    refusal = case.do("advance task names-lead-to-talos", status=None)
    assert ("traefik-certificates-are-current" in refusal, f"migrate advance {TASK}" in refusal) == (True, True)
    case.migrate(f"rollback app shop -y --confirm {PLAN_NAME}")
    assert (case.served_by(URL), certificate_of(case.source)) == ("porch", renewed)
    screens += [case.do(f"advance {TASK}"), case.migrate("advance app shop --to protected -y")]
    assert (case.served_by(URL), certificate_of(case.target), pebble.orders()) == ("loft", renewed, 2)

    # From now on Talos gets the challenge. It renews with the account of K3s, and keeps its newer certificate.
    case.site.set_address(NAME, case.target.machine.address)
    own = renew(case, case.target)
    case.migrate(f"preflight {TASK}")
    assert (certificate_of(case.target), pebble.orders(), pebble.accounts()) == (own, 3, 1)
    # The judge takes a claim of one name on both clusters for that of an app, but each Traefik has its own.
    assert [fault for fault in case.faults() if not fault.endswith("could both write to kube-system/traefik")] == []
    case.stop_users()
    copy_back_as_the_guide_says(case)
    wait_for("the certificate of Talos on K3s", lambda: certificate_of(case.source) == own)
    assert acme.files_with(case.folder.parent, keys) == []
    assert not any(key in screen for key in keys for screen in screens)


def export_k3s(case):
    """Runs that task of a plan for one evening, and returns the export."""
    case.migrate(f"init --source-context {case.source.machine.name} --strategy all-at-once")
    answer(case.folder)  # first, because an edit writes the open decisions in another form
    case.edit("migration.yaml", {"all-at-once": {"exports": "~/exports"}})
    case.do("advance task export-k3s")
    [password] = case.home.rglob("restic-password")
    repository = ["--repo", case.home / "exports", "--password-file", password, "--no-cache"]
    return run(programs.find("restic"), "dump", "latest", "/objects.json", *repository)


def after_the_evening(case, export):
    """Returns what makes the context of a command for which K3s is only its export. No machine is converted here."""
    ports = Ports(RealClock(), RealTasks(), RealTransport(), RealRun(), RealIds(), None)
    source, target = (KubeContext(str(cluster.kubeconfig), cluster.machine.name, needs_option=True) for cluster in case.clusters)
    exported = ExportedKube("source", source, ports.transport, ports.clock).use(export)
    systems = {"source": exported, "target": Kube("target", target, ports.transport, ports.clock)}
    plan = load_plan(case.folder)
    return lambda: replace(context_without_journal("", ports, systems, plan), ports=ports)


def test_certificate_of_the_http_challenge_outlasts_k3s_in_the_export(pebble, case, tmp_path_factory, monkeypatch):
    first = deploy_the_shop(case, pebble, tmp_path_factory.mktemp("release"))
    case.stop_users()
    keys = acme.private_keys(case.source)
    export = export_k3s(case)
    assert acme.files_with(case.folder.parent, keys) == []
    case.source.stop()

    acme.install_traefik(case.target, pebble, tmp_path_factory.mktemp("release"))
    monkeypatch.setenv("PATH", case.environment["PATH"])
    new_context = after_the_evening(case, export)
    step = CERTIFICATES_TASK.forward(None, objects_of_task(new_context()))["done"][-1]
    observed = Stores(new_context).read(step.ref(new_context()))
    change = step.first_change(observed, new_context())
    Stores(new_context).send(change, observed, "1")
    wait_for("the certificate", lambda: step.verify(change, new_context()).verdict == "ok")
    assert (certificate_of(case.target), pebble.orders()) == (first, 1)
