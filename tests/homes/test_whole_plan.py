"""`migrate preflight` names what would stop a plan later, and counts on what the plan provides."""

import re

import pytest
import yaml

from portkey_migrate.inspection.objects.writers import SEALING_KEY
from tests.homes.remedies import blocks, fix_of, manifests_in, pods_of, with_pods
from tests.support.loaded_home import fresh_talos
from tests.support.manifests import manifest, of_kustomization, workload

NOTES = [manifest("Namespace//notes"), workload("Deployment/notes/notes")]
PLAN = "phases/migration.yaml"
TIDY = ("CronJob", "player", "player-tidy")
BOTH_STRATEGIES = pytest.mark.parametrize("all_at_once", [False, True])


def remove_task(home, name):
    for file in home.folder.glob("phases/[0-9]*"):
        phase = yaml.safe_load(file.read_text())
        phase["do"] = [row for row in phase["do"] if isinstance(row, list) or row.get("task") != name]
        file.write_text(yaml.safe_dump(phase, sort_keys=False))


def answer_as_a_board(machine, line):
    return "bios\naarch64\n\nRaspberry Pi 4 Model B Rev 1.4\n" if machine == "porch" and "SecureBoot" in line else None


def flux_for_notes(**settings):
    spec = {"path": "./notes", "sourceRef": {"kind": "GitRepository", "name": "home"}, **settings}
    return [
        workload("Deployment/flux-system/kustomize-controller", image="ghcr.io/fluxcd/kustomize-controller:v1.6.0"),
        manifest("GitRepository.source.toolkit.fluxcd.io/flux-system/home", {"url": "https://git.example/home.git"}),
        manifest("Kustomization.kustomize.toolkit.fluxcd.io/flux-system/notes", spec),
        manifest("HelmRelease.helm.toolkit.fluxcd.io/flux-system/other", {}),
    ]


# ---- machines ----


@BOTH_STRATEGIES
def test_board_that_the_plan_treats_as_a_pc_blocks(load, all_at_once):
    home = load("three-machines", *NOTES)
    home.init(all_at_once=all_at_once)
    home.ssh = answer_as_a_board
    assert blocks(home) == {"machine-firmware-fits"}


def test_first_machine_waits_for_a_later_one_unless_its_phase_accepts_that(load):
    home = load("three-machines", *NOTES)
    home.init()
    assert blocks(home, "node", "cellar") == set()
    home.edit(PLAN, home.plan.nodes["attic"].mac, "02:00:00:00:00:07")
    assert blocks(home, "node", "cellar") == {"plan-can-finish"}
    assert "the plan stops at node/attic: the network interface of attic" in home.migrate("preflight", "node", "cellar").text
    home.edit(f"phases/{home.plan.phase_of('node/attic')}.yaml", "\ndo:", "\naccept: {plan-can-finish: it gets another card}\ndo:")
    assert blocks(home, "node", "cellar") == blocks(home) == set()


# ---- tasks and commits ----


def test_reboots_are_paused_by_a_task_also_without_etcd(load):
    home = load("three-machines", *NOTES, workload("DaemonSet/kube-system/kured", image="ghcr.io/kubereboot/kured:1.17.0"))
    home.init()
    assert blocks(home) == set()
    assert blocks(home, "node", "cellar") == {"reboots-are-paused"}
    remove_task(home, "pause-k3s-reboots")
    line = fix_of(home, "reboots-are-paused").splitlines()[-1]
    home.edit("phases/1-bootstrap-talos.yaml", "\ndo:\n", f"\ndo:\n{line}\n")
    assert blocks(home) == set()


@BOTH_STRATEGIES
def test_no_disk_is_erased_for_a_plan_that_creates_no_cluster(load, all_at_once):
    home = load("three-machines", *NOTES)
    home.init(all_at_once=all_at_once)
    file = f"phases/{home.plan.phase_of('task/bootstrap-etcd')}.yaml"
    home.edit(file, "- task: bootstrap-etcd", "# HERE")
    _, line = fix_of(home, "plan-can-finish", *(("task", "begin-downtime") if all_at_once else ("node", "cellar"))).splitlines()
    home.edit(file, "# HERE", line.strip())
    assert blocks(home) == set()


@pytest.mark.parametrize("task", ["begin-downtime", "export-k3s"])
def test_no_app_stops_for_an_all_at_once_plan_that_lacks_a_task(load, task):
    home = load("three-machines", *NOTES)
    home.init(all_at_once=True)
    file = f"phases/{home.plan.phase_of(f'task/{task}')}.yaml"
    home.edit(file, f"- task: {task}", "# HERE")
    assert blocks(home) == {"plan-can-finish"}
    assert task == "begin-downtime" or blocks(home, "task", "begin-downtime") == {"plan-can-finish"}
    home.edit(file, "# HERE", fix_of(home, "plan-can-finish").splitlines()[-1].strip())
    assert blocks(home) == set()


def test_version_of_k3s_is_no_version_for_talos(load):
    home = load("three-machines", *NOTES)
    home.init()
    version = home.plan.target.facts["kubernetes"]
    home.edit(PLAN, f"kubernetes: {version}", f"kubernetes: {version}+k3s1")
    assert blocks(home) == {"talos-configuration-is-valid"}
    assert f"it has to be {version} and not" in home.migrate("preflight").text


@BOTH_STRATEGIES
def test_commit_for_a_root_application_has_a_task_or_blocks(load, all_at_once):
    home = load("three-machines", "app-of-apps")
    home.init(all_at_once=all_at_once)
    assert home.plan.phase_of("task/root-tolerates-a-pause") == "0-ready"
    assert blocks(home) == set()
    assert home.findings()["task/root-tolerates-a-pause", "parent-applications-tolerate-a-pause"] == "warn"
    assert blocks(home, "task", "root-tolerates-a-pause") == {"parent-applications-tolerate-a-pause"}
    remove_task(home, "root-tolerates-a-pause")
    assert blocks(home) == {"gitops-pause-is-tolerated"}
    assert "plan-can-finish" in blocks(home, *(("task", "begin-downtime") if all_at_once else ("node", "cellar")))


@pytest.mark.parametrize("talos", [(), fresh_talos()], ids=["converted", "fresh"])
def test_commit_that_flux_needs_is_demanded_before_talos_has_flux(load, talos):
    flux = flux_for_notes(suspend=False)
    home = load("three-machines", *flux, NOTES[0], workload("Deployment/notes/notes", **of_kustomization("notes")), talos=talos)
    home.init()
    assert blocks(home) == {"flux-pause-is-tolerated"}
    assert talos or blocks(home, "node", "cellar") == {"plan-can-finish"}
    home.k3s.put(flux_for_notes()[2])
    assert blocks(home) == set()


@BOTH_STRATEGIES
def test_plan_that_copies_no_application_is_found_before_talos_exists(load, all_at_once):
    home = load("three-machines", "app-of-apps")
    home.init(all_at_once=all_at_once)
    remove_task(home, "root-tolerates-a-pause")
    home.k3s.objects["Application", "argocd", "root"]["spec"].pop("syncPolicy")
    first = ("task", "begin-downtime") if all_at_once else ("node", "cellar")
    assert "copy-applications" not in str(home.preflight(*first))
    remove_task(home, "copy-applications")
    assert "- { task: copy-applications }" in fix_of(home, "plan-can-finish", *first)
    assert ("plan-can-finish" in blocks(home, *first)) == all_at_once


# ---- what the plan provides ----

SEALED = [
    workload("Deployment/kube-system/sealed-secrets-controller", image="bitnami/sealed-secrets-controller:0.30.0"),
    manifest("Secret/kube-system/sealed-secrets-key", labels={SEALING_KEY: "active"}),
    manifest("SealedSecret.bitnami.com/notes/login", {}),
]


def test_fresh_talos_blocks_only_the_move_itself_while_the_plan_installs_what_it_lacks(load):
    home = load("three-machines", *NOTES, *SEALED, talos=fresh_talos())
    home.init()
    assert home.findings() == {}
    assert blocks(home, "app", "notes") >= {"kinds-are-served", "settings-are-on-target"}
    remove_task(home, "seed-gitops-keys")
    assert blocks(home) == {"settings-are-on-target"}
    remove_task(home, "copy-platform")
    assert "kinds-are-served" in blocks(home)


def cert_manager_with_an_issuer():
    """An Application renders the controller and the issuer that the route of the app notes names."""
    chart = {"repoURL": "https://charts.example.org", "chart": "cert-manager", "targetRevision": "v1.19.0"}
    spec = {"destination": {"namespace": "cert-manager"}, "source": chart}

    def tracked(what):
        return {"annotations": {"argocd.argoproj.io/tracking-id": f"cert-manager:{what}"}, "labels": {"helm.sh/chart": "cert-manager-v1.19.0"}}

    controller = tracked("apps/Deployment:cert-manager/cert-manager")
    return [
        workload("Deployment/argocd/argocd-server", image="quay.io/argoproj/argocd:v3.1.0"),
        manifest("Application.argoproj.io/argocd/cert-manager", spec),
        workload("Deployment/cert-manager/cert-manager", image="quay.io/jetstack/cert-manager-controller:v1.19.0", **controller),
        manifest("ClusterIssuer.cert-manager.io//acme", {}, **tracked("cert-manager.io/ClusterIssuer:cert-manager/acme")),
        manifest("Certificate.cert-manager.io/notes/notes", {"secretName": "notes", "issuerRef": {"kind": "ClusterIssuer", "name": "acme"}}),
    ]


def test_issuer_that_the_copy_brings_is_not_missed(load):
    home = load("three-machines", *NOTES, *cert_manager_with_an_issuer())
    home.init()
    assert ("app/notes", "settings-are-on-target") not in home.findings()
    remove_task(home, "copy-platform")
    (missed,) = (result["why"] for result in home.preflight("app", "notes") if result["check"] == "settings-are-on-target")
    assert missed == "the app needs ClusterIssuer.cert-manager.io/acme on Talos"


def test_issuer_that_no_task_brings_stops_an_all_at_once_migration(load):
    home = load("three-machines", *NOTES, *cert_manager_with_an_issuer())
    home.init(all_at_once=True)
    assert ("app/notes", "settings-are-on-target") not in home.findings()
    remove_task(home, "copy-platform")
    assert home.findings()["app/notes", "settings-are-on-target"] == "block"


def test_task_after_the_app_provides_nothing_for_it(load):
    home = load("three-machines", *NOTES, *SEALED, talos=fresh_talos())
    home.init()
    remove_task(home, "seed-gitops-keys")
    (home.folder / "phases/9-late.yaml").write_text("goal: Talos has the keys\ndo: [task: seed-gitops-keys]\n")
    assert blocks(home) == {"settings-are-on-target"}


def test_evening_is_refused_only_for_a_kind_that_no_task_brings(load):
    home = load("one-machine", *NOTES, *SEALED)
    home.init(all_at_once=True)
    assert home.findings() == {}
    remove_task(home, "copy-platform")
    assert home.findings()["app/notes", "kinds-are-served"] == "block"


def test_address_of_an_app_moves_to_the_metallb_that_the_plan_installs(load):
    spec = {"type": "LoadBalancer", "selector": {"app": "notes"}, "ports": [{"port": 53, "protocol": "UDP"}], "externalTrafficPolicy": "Local"}
    metallb = [
        workload("Deployment/metallb-system/controller", image="quay.io/metallb/controller:v0.15.2"),
        manifest("IPAddressPool.metallb.io/metallb-system/home", {"addresses": ["192.0.2.200-192.0.2.210"]}),
        manifest("Service/notes/notes", spec, status={"loadBalancer": {"ingress": [{"ip": "192.0.2.200"}]}}),
    ]
    home = load("three-machines", *NOTES, *metallb, talos=fresh_talos())
    home.init()
    assert blocks(home) == set()
    assert blocks(home, "app", "notes")


# ---- remedies ----


@pytest.fixture
def player(load):
    home = load("three-machines", "pinned-folder")
    home.init(decides=False)
    home.decide(way="copy", method="copy")
    return home


def test_app_that_names_its_machine_gets_the_lines_for_a_label(player):
    assert "label node porch stands-for-porch=true" in fix_of(player, "plan-can-finish")


def test_affinity_says_where_the_folder_of_a_cron_job_is(player):
    terms = [{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["porch", "shed"]}]}]
    affinity = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}}}
    player.k3s.put(with_pods(player.k3s.objects[TIDY], nodeSelector={}, affinity=affinity))
    assert blocks(player) == {"plan-can-finish"}


def test_data_of_a_refused_app_is_not_offered_for_leave_behind(player):
    del pods_of(player.k3s.objects[TIDY])["nodeSelector"]
    assert "leave-behind" not in fix_of(player, "data-on-machines-is-in-the-plan")


def test_folder_cannot_be_both_copied_and_left_behind(player):
    player.edit(PLAN, "\naccept-losses:", "\nleave-behind: {host-paths: [/mnt/media/films/]}\naccept-losses:")
    assert "remove /mnt/media/films from `leave-behind`" in fix_of(player, "app-is-as-planned")


def test_folder_that_flux_mounts_needs_one_remedy(load):
    pods = {"volumes": [{"name": "data", "hostPath": {"path": "/srv/notes"}}], "nodeName": "attic"}
    notes = workload("Deployment/notes/notes", pods=pods, **of_kustomization("notes"))
    home = load("one-machine", *flux_for_notes(), NOTES[0], notes)
    home.init(all_at_once=True, decides=False)
    home.decide(way="copy")
    remedy = fix_of(home, "flux-mounts-no-copied-folder")
    assert "leave-behind" not in remedy
    assert "claims-fit-their-definitions" in {found["check"] for found in home.preflight()}  # one commit can settle both
    volume, claim = manifests_in(remedy)
    bound = {"status": {"phase": "Bound"}}
    claim["spec"] |= {"volumeName": volume["metadata"]["name"], "storageClassName": "local-path"}
    claim["metadata"] |= {**of_kustomization("notes"), "annotations": {"pv.kubernetes.io/bound-by-controller": "yes"}}
    home.k3s.put(volume | bound)
    home.k3s.put(claim | bound)
    home.k3s.put(with_pods(notes, volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": claim["metadata"]["name"]}}]))
    home.edit("phases/apps.yaml", *re.search(r"rename (\S+) to (\S+)", remedy).groups())
    assert blocks(home) == set()
