"""Rollbacks end with the app on K3s, and destroy no data, whatever has happened on Talos."""

import shutil
from functools import partial

from tests.e2e.operating import PLAN_NAME
from tests.e2e.shared_home import Renamed, in_home
from tests.e2e.site.waiting import wait_for

FETCHER = "http://fetcher.home.arpa/"
PAPERS = "http://papers.home.arpa/"
TYPED = f"--confirm {PLAN_NAME}"


def faults_except(case, *expected):
    """`expected`: the kinds of faults that the test itself has caused."""
    return [fault for fault in case.faults() if fault.partition(":")[0] not in expected]


def ids(folder):
    return set((folder / "ids").read_text().split())


def test_app_returns_while_talos_is_off_and_its_writes_there_are_kept(case):
    case.deploy("fetcher.yaml")
    case.init()
    case.migrate("advance app fetcher --to protected -y")
    case.judge.wait_for_requests()
    on_k3s, on_talos = (cluster.volume_folder("fetcher", "fetcher") for cluster in case.clusters)
    assert "Talos is not off" in case.migrate(f"rollback app fetcher --talos-is-off {TYPED}", status=3)
    case.target.stop()
    only_on_talos = ids(on_talos) - ids(on_k3s)
    assert only_on_talos

    assert "--talos-is-off" in case.migrate("rollback app fetcher -y", status=10)
    assert "is not copied back" in case.migrate("rollback app fetcher --talos-is-off -y", status=2)
    assert "starts fetcher by itself" in case.migrate(f"rollback app fetcher --talos-is-off {TYPED}")
    case.judge.wait_for_requests()
    assert case.served_by(FETCHER) == "attic"
    assert "stated that Talos is off" in case.migrate("history app fetcher")
    assert faults_except(case, "failed requests", "lost writes") == []
    assert "wait for Talos" in case.migrate("status app fetcher")

    case.target.start()
    assert "not complete there" in case.migrate("advance app fetcher -y", status=3)
    case.migrate("rollback app fetcher -y")
    assert [workload["spec"]["replicas"] for workload in case.target.workloads("fetcher")] == [0]
    assert not only_on_talos & ids(on_k3s)
    assert "This deletes them" in case.migrate("rollback app fetcher --to planned -y", status=2)
    on_k3s_only = ids(on_k3s)
    case.migrate("advance app fetcher --to protected -y")
    (kept,) = case.target.volume_folder("fetcher", "pm-kept-fetcher").iterdir()
    assert not [*on_talos.glob(".portkey-migrate-ke*")]
    assert ids(kept) >= only_on_talos
    assert ids(on_talos) >= on_k3s_only

    case.migrate("advance app fetcher --to committed -y")
    case.site.set_address("fetcher.home.arpa", case.target.machine.address)
    case.migrate(f"finish {TYPED}")
    wait_for("the kept files to be deleted", lambda: not kept.exists())
    assert ids(on_talos) >= on_k3s_only
    assert case.served_by(FETCHER) == "cellar"


@in_home("copies", Renamed("fetcher", "papers"))
def test_k3s_keeps_its_files_after_the_volume_on_talos_was_lost(case):
    case.migrate("advance app papers --to protected -y")
    on_k3s, on_talos = (cluster.volume_folder("papers", "papers") for cluster in case.clusters)
    before = ids(on_k3s)
    case.target.kubectl("--namespace=papers", "scale", "deployment/papers", "--replicas=0")
    wait_for("the Pod to end", lambda: not case.target.kubectl("--namespace=papers", "get", "pods", "--selector=app=papers", "--output=name"))
    shutil.move(on_talos, on_talos.with_name(f"{on_talos.name}.lost"))
    case.target.kubectl("--namespace=papers", "scale", "deployment/papers", "--replicas=1")
    wait_for("the app on a new folder", lambda: (on_talos / "ids").exists() and case.served_by(PAPERS) == "cellar")

    refusal = case.migrate("rollback app papers -y", status=7)
    assert "not the volume that the move has filled" in refusal
    assert "A copy would delete" in refusal
    assert "--without-copy" in refusal
    assert (ids(on_k3s), case.served_by(PAPERS)) == (before, "cellar")
    assert "is not copied back" in case.migrate("rollback app papers --without-copy -y", status=2)
    case.migrate(f"rollback app papers --without-copy {TYPED}")

    assert case.served_by(PAPERS) == "attic"
    assert ids(on_k3s) >= before
    assert not (on_k3s / ".portkey-migrate-copy").exists()
    wait_for("the empty claim to go", lambda: "pm-kept" not in case.source.kubectl("--namespace=papers", "get", "pvc"))
    assert faults_except(case, "failed requests", "lost writes") == []


@in_home("copies", Renamed("fetcher", "comics"))
def test_automatic_rollback_copies_back_what_a_worker_wrote_on_talos(case):
    case.migrate("advance app comics --to prepared -y")
    never_ready = '[{"op": "replace", "path": "/spec/template/spec/containers/0/readinessProbe/httpGet/port", "value": 9}]'
    case.target.kubectl("--namespace=comics", "patch", "deployment/comics", "--type=json", f"--patch={never_ready}")
    on_k3s, on_talos = (cluster.volume_folder("comics", "comics") for cluster in case.clusters)
    case.kill_in_downtime("advance app comics -y", after_step="scale-up:target")
    wait_for("a record of the worker on Talos", lambda: "cellar" in (on_talos / "fetched").read_text())
    case.target.kubectl("--namespace=comics", "delete", "deployment/comics")  # the move fails at once, and not after its time limit

    said = case.migrate("advance app comics -y", status=6)

    assert (on_k3s / "fetched").read_text().startswith((on_talos / "fetched").read_text())
    (kept,) = case.source.volume_folder("comics", "pm-kept-comics").iterdir()
    assert "cellar" not in (kept / "fetched").read_text()
    assert "PVC comics/pm-kept-comics on K3s" in said
    assert not [*on_k3s.glob(".portkey-*")]
    assert "has to be prepared again" in case.migrate("advance app comics -y", status=3)
    assert case.faults() == []


def wiki_with_a_finished_hook(case):
    case.apply("wiki.yaml", "wiki-hook.yaml")
    case.source.kubectl("--namespace=wiki", "wait", "--for=condition=Complete", "job/wiki-hook", "--timeout=5m")


@in_home("copies", wiki_with_a_finished_hook, settings={"wiki": {"members": ["wiki", "db"]}})
def test_app_that_needs_its_database_returns_without_its_deployment_and_with_a_typo_in_the_plan(case, request):
    """Its web Pod is ready only while PostgreSQL answers, and a finished Pod has its labels."""
    moved = case.migrate("advance app wiki --to protected -y")
    assert moved.index("scale-to-0:source/wiki") < moved.index("scale-to-0:source/db")
    assert case.faults() == []

    case.target.kubectl("--namespace=wiki", "delete", "deployment/wiki")
    apps = case.folder / "phases" / "apps.yaml"
    request.addfinalizer(partial(apps.write_text, apps.read_text()))
    apps.write_text(apps.read_text().replace("\n  wiki:", "\n\twiki:"))
    refusal = case.migrate("advance app wiki -y", status=2)
    assert "1 fault" in refusal
    assert "a tab" in refusal
    case.migrate("rollback app wiki -y")

    assert case.served_by("http://wiki.home.arpa/") == "attic"
    assert faults_except(case, "failed requests") == []
