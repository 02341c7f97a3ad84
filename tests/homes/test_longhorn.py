"""Longhorn is planned from its own objects."""

import json
import re

import pytest
import yaml

from portkey_migrate.core.sizes import GIB
from portkey_migrate.systems import helm
from tests.homes.remedies import add_patch, blocks, copies, fix_of, pods_of
from tests.support.loaded_home import fresh_talos
from tests.support.longhorn_homes import DEFAULT_DISK, DRIVER, MACHINES, SSD, UUID, app, apps, longhorn, longhorn_node, own, setting, with_disks
from tests.support.manifests import manifest, of_kustomization, of_release

NAS = "nfs://nas.example:/backups"
FINISH, ROOM, DRAIN = "plan-can-finish", "talos-disks-have-room", "drained-pods-come-back"
DEGRADED = "allow-volume-creation-with-degraded-availability"


def overrides(home):
    (found,) = helm.installations(home.plan.tasks["install-longhorn"].commands.run)
    return found.overrides


def first_machine(home):
    return next(subject for subject in home.order if subject.startswith("node/")).removeprefix("node/")


def results(home):
    """The checks of the first conversion, each as `VERDICT: MESSAGE`."""
    return {check["check"]: f"{check['verdict']}: {check['why']}" for check in home.preflight("node", first_machine(home))}


def room_of(home):
    return next(check for check in home.preflight() if check["check"] == ROOM)


def add_override(home, line):
    (file,) = (file for file in home.folder.glob("phases/*.yaml") if "task: install-longhorn" in file.read_text())
    before, task, after = file.read_text().partition("task: install-longhorn")
    file.write_text(before + task + after.replace("\n    done:", f"\n    overrides: {{{line}}}\n    done:", 1))


def disks_in(home, machine):
    main, *volumes = yaml.safe_load_all(home.read(home.plan.nodes[machine].machine.patches[0]))
    return json.loads(main["machine"]["nodeAnnotations"]["node.longhorn.io/default-disks-config"]), volumes


def on_ssds(**status):
    return [longhorn_node(name, SSD, **status) for name in MACHINES]


def test_default_layout_needs_no_patch_no_override_and_no_warning(load):
    defaults = [setting("default-data-path", "/var/lib/longhorn/"), setting("default-replica-count", '{"v1":"3","v2":"3"}')]
    home = with_disks(load(*longhorn(), *apps(), *defaults, own("BackupTarget/default", {"backupTargetURL": "", "pollInterval": "5m0s"})))
    home.init()
    assert (overrides(home), [*home.folder.glob("talos/longhorn*")]) == ({}, [])
    assert not any("Longhorn" in doubt for doubt in home.plan.doubts)
    found = results(home)
    assert [found[check].partition(":")[0] for check in (FINISH, ROOM, DRAIN)] == ["ok"] * 3


# ---- disks ----


@pytest.mark.parametrize(
    ("disk", "mount", "inside"), [(SSD, "/mnt/ssd", "/longhorn"), ({**SSD, "path": "/var/lib/longhorn/"}, "/var/lib/longhorn", "")]
)
def test_second_disk_is_mounted_as_it_is_and_takes_the_replicas(load, disk, mount, inside):
    values = {"defaultDataPath": disk["path"], "orphanResourceAutoDeletion": "replica-data"}
    nodes = [longhorn_node(name, disk) for name in MACHINES]
    home = with_disks(load(*longhorn(defaultSettings=values), *apps(100, path=disk["path"]), *nodes), system=32, mount=mount)
    assert "The replicas from K3s stay there" in home.init()
    (entry,), (volume,) = disks_in(home, "cellar")
    assert entry == {"name": "disk-0", "path": f"/var/mnt/{volume['name']}{inside}", "allowScheduling": True, "storageReserved": 1}
    assert (volume["kind"], UUID in str(volume["discovery"])) == ("ExistingVolumeConfig", True)
    folder = {"defaultSettings.defaultDataPath": "/var/lib/longhorn"} if inside else {}
    assert overrides(home) == {"defaultSettings.createDefaultDiskLabeledNodes": True, "defaultSettings.orphanResourceAutoDeletion": None, **folder}
    found = results(home)
    assert (found[FINISH][:2], found[ROOM][:2]) == ("ok", "ok")


def test_disk_that_talos_cannot_mount_is_named(load):
    home = with_disks(load(*longhorn(), *apps(), *on_ssds()), mount="/mnt/ssd", file_system="btrfs")
    assert "Longhorn uses the Talos system disk instead of /mnt/ssd/longhorn on " in home.init()
    assert home.plan.nodes["cellar"].machine.patches == ()


def test_disk_for_longhorn_is_refused_as_the_disk_for_talos(load):
    home = with_disks(load(*longhorn(), *apps(), *on_ssds()), mount="/mnt/ssd")
    home.init()
    home.edit("phases/migration.yaml", "/dev/sda", "/dev/sdb")
    assert results(home)[ROOM].startswith("block: Talos would erase the disk with /mnt/ssd/longhorn")


def test_old_replicas_that_leave_too_little_room_are_named(load):
    home = with_disks(load(*longhorn(), *apps(100, used=80), *on_ssds(used=240)), mount="/mnt/ssd")
    home.init()
    assert results(home)[ROOM].startswith("warn: the K3s files take 240 GiB in /mnt/ssd/longhorn")


def test_old_replicas_that_leave_too_little_room_stop_an_all_at_once_migration(load):
    home = with_disks(load(*longhorn(), *apps(100, used=80), *on_ssds(used=240)), mount="/mnt/ssd")
    home.init(all_at_once=True)
    result = room_of(home)
    assert (result["verdict"], ":longhorn-disk:/var/mnt/longhorn-" in result["fix"]) == ("block", True), result
    excess = int(re.search(r"free (\d+) GiB", result["fix"])[1])
    home.k3s.put(*on_ssds(used=240 - excess))
    assert room_of(home)["verdict"] == "ok"


def test_folder_without_a_volume_is_refused_until_a_patch_has_one(load):
    home = with_disks(load(*longhorn(), *apps()))
    home.init()
    add_override(home, "defaultSettings.defaultDataPath: /var/mnt/data")
    assert re.match(r"block: no volume of \w+ has /var/mnt/data, which Longhorn is to use", results(home)[ROOM])
    add_patch(home, "{apiVersion: v1alpha1, kind: UserVolumeConfig, name: data, volumeType: directory}")
    assert results(home)[ROOM][:2] == "ok"


def test_machine_with_a_disk_joins_before_the_platform(load):
    labelled = setting("create-default-disk-labeled-nodes", "true")
    home = with_disks(load(*longhorn(), *app("notes", 1, ["attic", "porch"]), labelled, longhorn_node("cellar")))
    home.init()
    assert "node/porch" in home.order[: home.order.index("task/install-longhorn")]
    assert (disks_in(home, "cellar")[0], results(home)[FINISH][:2]) == ([], "ok")


def test_order_is_found_as_soon_as_the_last_machine_without_a_disk_has_one(load):
    home = with_disks(load(*longhorn(), *app("notes", 1, ["attic", "porch"]), longhorn_node("cellar")))
    home.init()
    assert overrides(home) == {"defaultSettings.createDefaultDiskLabeledNodes": True}
    home.k3s.put(longhorn_node("cellar", DEFAULT_DISK))
    assert "No order" not in home.migrate("init", "--replan").out
    assert (overrides(home), results(home)[FINISH][:2]) == ({}, "ok")


def test_tags_and_the_classes_that_select_them_are_carried(load):
    fast = manifest("StorageClass//fast", provisioner=DRIVER, parameters={"diskSelector": "ssd", "nodeSelector": "big"})
    home = with_disks(load(*longhorn(), *apps(), fast, longhorn_node("porch", {**DEFAULT_DISK, "tags": ["ssd"]}, tags=["big"])))
    home.init()
    assert (disks_in(home, "porch")[0][0]["tags"], '["big"]' in home.read("talos/longhorn-porch.yaml").replace("\\", "")) == (["ssd"], True)
    assert "StorageClass/fast" in copies(home)


def test_talos_that_exists_gets_disks_without_the_labels_of_k3s(load):
    home = load(*longhorn(defaultSettings={"createDefaultDiskLabeledNodes": True}), *apps(), talos=fresh_talos())
    home.init()
    assert overrides(home) == {"defaultSettings.createDefaultDiskLabeledNodes": False}


# ---- room ----


def test_claims_count_in_full_while_talos_has_few_nodes(load):
    home = with_disks(load(*longhorn(), *apps(65)))
    assert "Longhorn needs the full 65 GiB of" in home.init()
    assert "and has 47 GiB on " in results(home)[FINISH]
    assert "defaultSettings.storageOverProvisioningPercentage: 200" in fix_of(home, FINISH, "node", first_machine(home))
    add_override(home, "defaultSettings.storageOverProvisioningPercentage: 200")
    assert "No order" not in home.migrate("init", "--replan").out
    found = results(home)
    assert (found[FINISH][:2], found[ROOM][:2]) == ("ok", "ok")


def test_smaller_size_in_the_plan_counts(load):
    home = with_disks(load(*longhorn(3), *apps(65, 3)))
    home.init()
    assert results(home)[ROOM].startswith("block: Longhorn needs the full 65 GiB")
    home.edit("phases/apps.yaml", "\n  films:", "\n    volumes: {books/data: {size: 20Gi}}\n  films:")
    assert "No order" not in home.migrate("init", "--replan").out
    found = results(home)
    assert (found[FINISH][:2], found[ROOM][:2]) == ("ok", "ok")


@pytest.mark.parametrize(("on_k3s", "verdict"), [(3, "block"), (1, "warn")])
def test_replicas_without_room_are_refused_if_k3s_has_them(load, on_k3s, verdict):
    home = with_disks(load(*longhorn(3), *apps(40, on_k3s)))
    home.init()
    large, small = home.ssh, with_disks(home, system=150).ssh
    home.ssh = lambda machine, line: (small if machine == "porch" else large)(machine, line)
    assert results(home)[ROOM].startswith(f"{verdict}: Longhorn does not have enough disk space for all replicas of ")
    assert (":replicas:" in fix_of(home, ROOM, "node", first_machine(home))) == (verdict == "block")
    with_disks(home)
    assert results(home)[ROOM][:2] == "ok"


def test_trial_without_room_is_a_warning(load):
    home = with_disks(load(*longhorn(3), *apps(58, 3)))
    home.init()
    assert results(home)[FINISH].startswith("warn: music cannot be tried: Longhorn needs the full 10 GiB of the trial's copy of music/data")


def test_kept_files_without_room_on_k3s_are_a_warning(load):
    home = with_disks(load(*longhorn(3), *apps(100, 3, used=60)), system=1000)
    home.init()
    assert results(home)[FINISH].startswith("warn: Longhorn on K3s will lack 91 GiB for the files that a rollback replaces")


def test_only_replica_on_a_leaving_machine_gets_the_command_for_another(load):
    home = with_disks(load(*longhorn(1), *apps(replicas=1)))
    assert "would lose its last healthy replica" in home.init()
    first = first_machine(home)
    name = dict(zip(MACHINES, ("books", "films", "music"), strict=True))[first]
    for check in (FINISH, "node-disk-has-no-data"):
        fix = " ".join(fix_of(home, check, "node", first).replace("\\\n", "").split())
        assert f"""patch nodes.longhorn.io {first} --type=merge -p '{{"spec":{{"allowScheduling":false,"evictionRequested":true}}}}'""" in fix
    home.k3s.put(*app(name, 5, [first, "attic" if first != "attic" else "porch"]))
    assert results(home)[FINISH][:2] == "ok"


# ---- settings ----


def test_settings_from_the_ui_reach_the_chart(load):
    in_ui = {"storage-over-provisioning-percentage": "200", "guaranteed-instance-manager-cpu": '{"v1":"5","v2":"12"}', "log-level": "Debug"}
    home = with_disks(load(*longhorn(), *apps(65), *(setting(*pair) for pair in in_ui.items())))
    home.init()
    assert overrides(home) == {"defaultSettings.storageOverProvisioningPercentage": 200, "defaultSettings.guaranteedInstanceManagerCPU": 5}
    assert results(home)[FINISH][:2] == "ok"


@pytest.mark.parametrize(("name", "value"), [("node-drain-policy", "block-for-eviction"), (DEGRADED, "false")])
@pytest.mark.parametrize(("replicas", "verdict"), [(3, "block"), (2, "ok")])
def test_setting_that_needs_another_machine_refuses_the_drain(load, name, value, replicas, verdict):
    home = with_disks(load(*longhorn(replicas), *apps(replicas=replicas), setting(name, value)))
    home.init()
    assert DEGRADED not in str(overrides(home))
    (result,) = (check for check in home.preflight("node", first_machine(home)) if check["check"] == DRAIN)
    assert (result["verdict"], "patch settings.longhorn.io" in result.get("fix", "")) == (verdict, verdict == "block")


def test_talos_accepts_volumes_with_fewer_replicas(load):
    installed = manifest("ConfigMap/longhorn-system/longhorn-default-setting", **of_release("longhorn-system", "longhorn"))
    installed["data"] = {"default-setting.yaml": f"{DEGRADED}: false"}
    home = with_disks(load(*longhorn(3, defaultSettings={"allowVolumeCreationWithDegradedAvailability": False}), *apps(replicas=3), installed))
    home.init()
    assert (overrides(home), results(home)[FINISH][:2]) == ({"defaultSettings.allowVolumeCreationWithDegradedAvailability": True}, "ok")
    assert "in the values of Longhorn's chart on K3s" in fix_of(home, DRAIN, "node", first_machine(home))


def test_question_of_a_drain_names_the_apps_of_a_share_manager(load):
    home = with_disks(load(*longhorn(), *apps()))
    home.init()
    first = first_machine(home)
    pod = manifest("Pod/longhorn-system/share-manager-pvc-films", {"nodeName": first, "containers": []}, owner=own("ShareManager/pvc-films"))
    pod["metadata"]["ownerReferences"][0]["controller"] = True
    assert "Requests to films" not in str(home.preflight("node", first))
    home.k3s.put(pod)
    assert "Requests to films can fail" in str(home.preflight("node", first))


# ---- backups ----


def test_backup_targets_and_their_secrets_arrive_with_the_platform(load):
    targets = [
        own("BackupTarget/default", {"backupTargetURL": "s3://saved@home/", "credentialSecret": "bucket", "pollInterval": "1h0m0s"}),
        own("BackupTarget/offsite", {"backupTargetURL": "s3://far@away/", "credentialSecret": "far"}),
    ]
    home = load(*longhorn(), *targets, *(manifest(f"Secret/longhorn-system/{name}") for name in ("bucket", "far")))
    home.init()
    store = {"backupTarget": "s3://saved@home/", "backupTargetCredentialSecret": "bucket", "pollInterval": 3600}
    assert overrides(home) == {f"defaultBackupStore.{key}": value for key, value in store.items()}
    assert home.plan.tasks["copy-what-charts-name"].copies == ("Secret/longhorn-system/bucket", "Secret/longhorn-system/far")
    assert [name for name in copies(home) if "Target" in name] == ["BackupTarget/longhorn-system/offsite"]


@pytest.mark.parametrize(
    ("parts", "expected"),
    [
        ([*longhorn(defaultBackupStore={"backupTarget": NAS}), own("BackupTarget/default", {"backupTargetURL": NAS})], {}),
        ([*longhorn(version="1.7.3"), setting("backup-target", NAS)], {"defaultSettings.backupTarget": NAS}),
    ],
)
def test_backup_target_is_no_decision(load, parts, expected):
    home = load(*parts)
    home.init()
    assert overrides(home) == expected


def test_settings_that_protect_snapshots_and_backups_are_carried(load):
    changed = [setting("freeze-filesystem-for-snapshot", '{"v1":"true"}'), setting("snapshot-data-integrity", "enabled")]
    home = load(*longhorn(), *changed, setting("engine-replica-timeout", '{"v1":"8","v2":"8"}'))
    home.init()
    assert overrides(home) == {"defaultSettings.freezeFilesystemForSnapshot": True, "defaultSettings.snapshotDataIntegrity": "enabled"}


def test_backup_target_on_a_machine_of_k3s_is_a_decision(load):
    home = load(*longhorn(), own("BackupTarget/default", {"backupTargetURL": "nfs://192.0.2.11:/saved"}))
    home.init(decides=False)
    assert any("backupTarget: { decide:" in file.read_text() for file in home.folder.glob("phases/*"))


def test_git_keeps_the_backup_target_of_a_config_map_beside_the_chart(load):
    in_git = of_kustomization("storage")
    resource = manifest("ConfigMap/longhorn-system/longhorn-default-resource", data={"default-resource.yaml": f"backup-target: {NAS}"}, **in_git)
    parts = [*longhorn()]
    next(found for found in parts if found["kind"] == "HelmRelease")["metadata"].update(in_git)
    source = {"sourceRef": {"kind": "GitRepository", "name": "home"}, "path": "./storage"}
    repository = manifest("GitRepository/flux-system/home", {"url": "https://git.example/home"})
    applied = ("longhorn-system_longhorn_helm.toolkit.fluxcd.io_HelmRelease", "longhorn-system_longhorn-default-resource__ConfigMap")
    status = {"inventory": {"entries": [{"id": name} for name in applied]}}
    home = load(*parts, resource, repository, manifest("Kustomization/flux-system/storage", source, status=status))
    home.init()
    assert overrides(home) == {"defaultBackupStore.backupTarget": NAS}
    assert home.migrate("git").code == 0
    assert NAS in "".join(file.read_text() for file in home.folder.glob("git/**/*.yaml"))
    assert [*home.plan.not_copied] == ["ConfigMap/longhorn-system/longhorn-default-resource"]


# ---- later in the plan, and in one evening ----


def test_disks_and_claims_that_talos_has_count(load):
    live = [longhorn_node("shed", {**DEFAULT_DISK, "storageReserved": 100 * GIB}, size=300), setting("storage-over-provisioning-percentage", "100")]
    mail = manifest("PersistentVolumeClaim/mail/data", {"storageClassName": "longhorn", "resources": {"requests": {"storage": "30Gi"}}})
    home = load(*longhorn(), *apps(60), talos=[*fresh_talos(), manifest("StorageClass//longhorn", provisioner=DRIVER), *live, mail])
    home.init()
    (result,) = (check for check in home.preflight() if check["check"] == FINISH)
    assert "Longhorn needs the full 60 GiB of music/data, and has 50 GiB on shed left" in result["why"]


@pytest.mark.parametrize(("size", "is_refused"), [(50, False), (65, True)])
def test_evening_counts_all_machines(load, size, is_refused):
    home = with_disks(load(*longhorn(3), *apps(size, 3)))
    home.init(all_at_once=True)
    assert (ROOM in blocks(home)) == is_refused


def test_data_path_that_the_manager_mounts_is_no_data_without_an_app(load):
    """The volumes in it move with their apps, so nobody may be told to leave it behind."""
    home = load(*longhorn(), *apps())
    manager = home.k3s.objects["DaemonSet", "longhorn-system", "longhorn-manager"]
    manager["spec"]["template"]["metadata"]["labels"] = {"app": "longhorn-manager"}
    pods_of(manager)["volumes"] = [{"name": "data", "hostPath": {"path": SSD["path"]}}]
    pods_of(manager)["containers"][0]["volumeMounts"] = [{"name": "data", "mountPath": SSD["path"]}]
    home.k3s.put(manager)
    assert "No app moves this data" not in with_disks(home).init()
    assert "data-on-machines-is-in-the-plan" not in blocks(home)
