"""A home with one machine moves to real Talos in one evening: export, conversion, bootstrap, platform and restore, while users write."""

import json
import shutil
import stat

import pytest

from tests.e2e.case import CASES
from tests.e2e.home import K3S_ADDRESS, Home
from tests.e2e.releases import CUSTOM_DNS, helm, stopped_chart
from tests.e2e.site import hardware
from tests.e2e.site.network import COMPUTER
from tests.e2e.site.talos_machine import TalosMachine
from tests.e2e.site.talos_root import FIRST_ID
from tests.e2e.site.waiting import wait_for
from tests.e2e.talos_page import follow

REST_SERVER = f"{COMPUTER}:8000"


@pytest.fixture
def home(tmp_path, installed, site, machine):
    home = Home(tmp_path, installed, site, machine, [hardware.k3s_disk()], "Europe/Berlin")
    site.computer.start("rest-server", ["rclone", "serve", "restic", "--config=", "--addr", REST_SERVER, tmp_path / "exports"])
    yield home
    home.close()
    site.computer.stop("rest-server")


@pytest.fixture
def spare_machine(site):
    machine = site.add_machine("annex", "192.168.1.139")
    yield machine
    machine.remove()


def install_metrics_server(k3s, folder):
    """Returns the template with which the repository serves the same chart."""
    chart = stopped_chart(folder, "metrics-server", "registry.k8s.io/metrics-server/metrics-server:v0.8.0")
    helm(k3s, "install", "metrics", chart, "--namespace=kube-system", "--set=args={--v=2}")
    return {"metrics-server": (chart / "templates/deployment.yaml").read_text}


def use_local_time(k3s):
    """The app `unchanged` mounts the zone of its node in three ways, and gets a CronJob."""
    paths = {"localtime": "/etc/localtime", "timezone": "/etc/timezone", "zones": "/usr/share/zoneinfo"}
    mounts = [{"name": name, "mountPath": path, "readOnly": True} for name, path in paths.items()]
    mounts[-1] |= {"mountPath": "/etc/tokyo", "subPath": "Asia/Tokyo"}
    volumes = [{"name": name, "hostPath": {"path": path}} for name, path in paths.items()]
    patch = {"spec": {"template": {"spec": {"containers": [{"name": "web", "volumeMounts": mounts}], "volumes": volumes}}}}
    k3s.kubectl("scale", "--namespace=unchanged", "deployment/unchanged", "--replicas=0")
    wait_for("the end of its Pod", lambda: not k3s.get("/api/v1/namespaces/unchanged/pods")["items"])
    k3s.kubectl("patch", "--namespace=unchanged", "deployment/unchanged", f"--patch={json.dumps(patch)}")
    k3s.kubectl("scale", "--namespace=unchanged", "deployment/unchanged", "--replicas=1")
    k3s.kubectl("create", "cronjob", "--namespace=unchanged", "unchanged-report", "--image=busybox:1.37.0", "--schedule=0 4 29 2 *")
    k3s.wait_for_workloads("unchanged")


def assert_that_local_time_is_kept(talos):
    script = "date -d 2026-07-15 +%z; cat /etc/timezone; TZ=:/etc/tokyo date +%z"
    printed = talos.kubectl("exec", "--namespace=unchanged", "deployment/unchanged", "--", "sh", "-c", script)
    assert printed.split() == ["+0200", "Europe/Berlin", "+0900"]
    assert talos.get("/apis/batch/v1/namespaces/unchanged/cronjobs/unchanged-report")["spec"]["timeZone"] == "Europe/Berlin"
    assert talos.get("/api/v1/namespaces/unchanged/configmaps/unchanged-local-time")


def assert_that_preflight_names_what_talos_would_lack(home, host):
    """The home gets a small disk, a registry with a login, and an app that mounts the name of its node, each for one command."""
    deployment, registries = "/apis/apps/v1/namespaces/empty/deployments/empty", host.path("/etc/rancher/k3s/registries.yaml")
    volumes = home.source.get(deployment)["spec"]["template"]["spec"]["volumes"]
    with_name = [*volumes, {"name": "name", "hostPath": {"path": "/etc/hostname"}}]
    home.source.patch(deployment, {"spec": {"paused": True, "template": {"spec": {"volumes": with_name}}}})
    registries.parent.mkdir(parents=True, exist_ok=True)
    registries.write_text("configs: {registry.example: {auth: {username: home, password: not-a-real-password}}}\n")
    host.disks[0].size = 6 * hardware.GIB
    host.find_disks()
    refusal = home.migrate("preflight", status=3)
    for words in ("empty mounts /etc/hostname", "RegistryAuthConfig named registry.example", "disk space for 0 GiB on shed"):
        assert words in refusal

    home.source.patch(deployment, {"spec": {"paused": None, "template": {"spec": {"volumes": volumes}}}})
    registries.unlink()
    host.disks[0] = hardware.k3s_disk()
    host.find_disks()


def assert_that_the_owner_can_go_on_without_migrate(home, machine, spare_machine):
    """The written page gives the running configuration, renews the credentials, and adds a worker on which an app with a volume runs."""
    home.stop_users()
    shutil.rmtree(home.folder / "state")
    folder, credentials = home.folder / "talos/machines", next(home.home.rglob("talosconfig")).parent
    assert "unknown" not in (folder / "README.md").read_text()
    assert "No changes" in follow(folder, home.environment, machine.name)
    for name in ("talosconfig", "kubeconfig"):
        (credentials / name).unlink()
    follow(folder, home.environment, "Renew your access")

    talos = TalosMachine(spare_machine, [hardware.empty_disk()])
    home.target.nodes.append(talos)
    talos.start_from_iso()
    blanks = {"its-name": "annex", "its-address": spare_machine.address, "its-hardware-address": spare_machine.mac, "its-disk": talos.disks[0].name}
    assert spare_machine.mac in follow(folder, home.environment, "Add a machine", "As a worker", blanks=blanks)
    as_owner = f"--kubeconfig={credentials / 'kubeconfig'}"
    wait_for("the new node", lambda: home.target.kubectl(as_owner, "wait", "--for=condition=Ready", "node/annex"))
    home.target.kubectl("cordon", machine.name)
    home.target.kubectl("apply", f"--filename={CASES / 'notes.yaml'}")
    wait_for("an app on the new node", lambda: home.target.kubectl("wait", "--for=condition=Available", "--namespace=notes", "deployment/notes"))
    assert any(talos.var.glob("mnt/local-path-provisioner/*notes*"))


def test_one_machine_moves_in_one_evening_and_no_write_is_lost(spare_machine, home, machine, tmp_path):
    home.deploy("files.yaml", "quiet.yaml", "wiki.yaml")
    wait_for("the end of the Jobs", lambda: not home.source.get("/apis/batch/v1/jobs")["items"])
    use_local_time(home.source)
    own_charts = install_metrics_server(home.source, tmp_path)
    home.source.kubectl("apply", "--filename=-", stdin=CUSTOM_DNS)
    home.write_plan("--strategy all-at-once", apps_as_written=True, own_charts=own_charts)
    home.edit("migration.yaml", {"all-at-once": {"exports": f"rest:http://{REST_SERVER}/home"}})
    home.migrate("doctor")
    assert_that_preflight_names_what_talos_would_lack(home, home.hosts[machine.name])
    home.do("advance --once")

    refusal = home.do("advance --once", status=3)
    assert "would not reach Talos: PVC unchanged/archive" in refusal
    assert "went down" not in refusal
    home.edit("migration.yaml", {"leave-behind": {"claims": ["unchanged/archive"]}})

    home.stop_charts()  # the evening needs only the charts that were downloaded before it
    kubeconfig = home.do("advance --once").partition("kubectl reaches Talos with --kubeconfig ")[2].split()[0]
    assert machine.name in home.target.kubectl(f"--kubeconfig={kubeconfig}", "get", "nodes")
    assert not home.phases_are_closed()
    home.let_soaks_pass()
    wait_for("the end of the plan", lambda: home.phases_are_closed() or not home.migrate("advance"))

    target = home.target
    assert home.faults() == []
    assert all(user.saved_ids() for user in home.judge.users.values())
    values = json.loads(helm(target, "get", "values", "metrics", "--namespace=kube-system", "--output=json"))
    assert values == {"args": ["--v=2", "--kubelet-insecure-tls"]}  # from the export, because K3s had ended
    assert "printer.lan" in target.get("/api/v1/namespaces/kube-system/configmaps/coredns")["data"]["Corefile"]
    assert "unchanged/archive" in home.question_with("Talos will replace K3s")
    assert home.talos[machine.name].system_disk.name == "sdb"
    assert not (machine.var / "lib/rancher").exists()
    folder = target.volume_folder("files", "files").stat()
    assert (folder.st_uid - FIRST_ID, folder.st_gid - FIRST_ID, stat.S_IMODE(folder.st_mode)) == (999, 999, 0o700)
    assert list(target.volume_folder("empty", "empty").iterdir()) == []
    assert (target.volume_folder("unchanged", "unchanged") / "settings").read_text() == "constant\n"

    assert "migrate finish" in home.migrate("advance")
    ending = home.do("finish -o wide")
    assert all(check in home.migrate("history task migrate-finish -o json") for check in ("k3s-address-is-free", "talos-answers-at-k3s-address"))
    assert "of a CronJob; keep it in your manifests" in ending
    assert f"Talos takes over {K3S_ADDRESS}" in ending
    assert target.kubectl(f"--server=https://{K3S_ADDRESS}:6443", "get", "namespace", "wiki")
    wait_for("the end of all that is temporary", lambda: not target.objects_of_migrate())
    assert_that_local_time_is_kept(target)
    assert any("as the workloads on Talos do now" in page.read_text() for page in home.folder.rglob("README.md"))
    home.source.kubeconfig.unlink()
    home.migrate("guard")
    assert home.faults() == []

    report = " ".join((home.folder / "state/closing-report.md").read_text().split())
    for warning in ("No second copy of the Talos secrets", "no current backup by VolSync"):
        assert (warning in ending, warning in report) == (True, True)
    assert "none was changed" in home.migrate("talos")
    assert_that_the_owner_can_go_on_without_migrate(home, machine, spare_machine)
