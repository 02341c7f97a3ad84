"""Homes with one machine whose evening would go wrong only after the disk is erased."""

from portkey_migrate.core.ports import CommandResult
from portkey_migrate.planning.files import relocations
from portkey_migrate.traffic.answers import named_networks
from tests.homes.remedies import add_patch, blocks, copies, fix_of
from tests.support.loaded_home import fresh_talos
from tests.support.longhorn_homes import with_disks
from tests.support.manifests import website


def test_external_ip_of_the_machine_stays(load):
    home = load("one-machine", "external-ips")
    home.init(all_at_once=True)
    assert "external-ips:target/resolver/resolver" in home.migrate("plan", "app", "resolver", "-o", "json").out
    assert home.findings() == {}


def test_own_dns_server_stops_last_and_starts_first(load):
    home = load("one-machine", "external-ips", "own-dns")
    home.init(all_at_once=True)
    end_of_k3s = home.order.index("task/export-k3s")
    later = [subject for subject in home.order[end_of_k3s:] if subject.startswith(("app/", "task/names-lead-to-talos"))]
    assert home.order[end_of_k3s - 1] == later[0] == "app/resolver"
    assert "ConfigMap/kube-system/coredns-custom" in copies(home)
    assert home.findings() == {}


def test_imported_image_blocks_until_a_registry_has_it(load):
    home = load("one-machine", "imported-image")
    home.init(all_at_once=True)
    (refusal,) = (check for check in home.preflight() if check["verdict"] == "block")
    assert refusal["subject"] == "app/bot"
    assert "registry" in refusal["fix"]
    bot = home.k3s.objects["Deployment", "bot", "bot"]
    bot["spec"]["template"]["spec"]["containers"] = [{"name": "main", "image": "example.org/bot:1"}]
    home.k3s.put(bot)
    assert home.findings() == {}


def test_list_of_proxies_blocks_until_it_has_the_planned_pod_network(load, monkeypatch):
    home = load("one-machine", "external-ips", "own-dns")
    (node,) = home.k3s.all("Node")
    home.k3s.put({**node, "spec": {"podCIDR": "10.42.0.0/24"}})
    found = ["proxies\t10.42.0.0/16\t/config/configuration.yaml"]
    monkeypatch.setattr(named_networks, "run_in", lambda *_: CommandResult(0, "\n".join(found), ""))
    home.init(all_at_once=True)
    assert home.findings() == {}
    home.edit("phases/migration.yaml", "pods: 10.42.", "pods: 10.44.")
    refused = [check for check in home.preflight() if check["verdict"] == "block"]
    refusals = {(check["check"], check["fix"].splitlines()[0]) for check in refused}
    assert refusals == {("app-trusts-the-new-proxies", "add 10.44.0.0/16 to that list, on K3s")}
    for check in refused:
        _, advice, line = check["fix"].splitlines()
        assert advice == "or accept this below `accept-losses:` in phases/migration.yaml:"
        assert line.startswith(f"- {check['subject']}:trusted-proxies:")
    found.append("proxies\t10.44.0.0/16\t/config/configuration.yaml")
    assert home.findings() == {}


def test_node_that_cannot_hold_the_restored_volumes_is_refused(load):
    home, check = load("three-machines", "pinned-folder"), "talos-disks-have-room"
    large = with_disks(home).ssh
    disks = {"attic": large, "cellar": large, "porch": with_disks(home, system=64).ssh}
    home.ssh = lambda machine, line: f"{100 * 2**20}\t/srv" if " du -sk" in line else disks[machine](machine, line)
    home.init(all_at_once=True)
    assert fix_of(home, check) == "give porch a disk of 130 GiB: set its `disk` or `install-disk` in phases/migration.yaml"  # it selects porch
    disks["porch"] = large
    assert check not in {id_ for _, id_ in home.findings()}


def with_static_volumes(load, small):
    """The app notes has 100 GiB on attic, and graphs as much on cellar. The node porch has no data, and `small` has a disk of 64 GiB."""
    home = load("three-machines", "static-volume-on-two-nodes")
    large, little = with_disks(home).ssh, with_disks(home, system=64).ssh
    home.ssh = lambda machine, line: f"{100 * 2**20}\t/mnt" if " du -sk" in line else (little if machine == small else large)(machine, line)
    home.init(all_at_once=True)
    return home


def test_static_volumes_stay_on_their_nodes_without_a_further_phase(load):
    home = with_static_volumes(load, small="porch")
    assert [phase.name for phase in home.plan.phases] == ["0-ready", "1-all-at-once"]
    assert "return-volumes" not in home.read("phases/migration.yaml")
    assert "graphs cellar cellar notes attic attic" in home.migrate("plan").text
    assert blocks(home) == set()


def test_replan_removes_the_phase_with_which_an_earlier_release_returned_the_volumes(load, monkeypatch):
    with monkeypatch.context() as earlier_release:
        earlier_release.setattr(relocations, "_apps_that_return", lambda _home: ["notes"])
        home = with_static_volumes(load, small="porch")
    assert "task/notes-back-to-attic" in home.order
    assert blocks(home) == set()
    assert "- phase/2-volumes" in home.migrate("init", "--replan").text
    assert [phase.name for phase in home.plan.phases] == ["0-ready", "1-all-at-once"]
    assert not [
        file.name for file in home.folder.glob("phases/*.yaml") if "return-volumes" in file.read_text() or "original node" in file.read_text()
    ]


def test_volume_that_does_not_fit_on_its_own_node_can_go_to_another_one(load):
    home = with_static_volumes(load, small="cellar")
    (refusal,) = (check for check in home.preflight() if check["verdict"] == "block")
    assert "graphs/data will be restored on cellar, which needs 100 GiB and has 48 GiB" in refusal.values()
    assert refusal["fix"].endswith("node-names: { cellar: porch }")
    home.edit("phases/migration.yaml", "\nnodes:", "\nnode-names: { cellar: porch }\nnodes:")
    assert blocks(home) == set()
    assert "graphs cellar porch" in home.migrate("plan").text


def test_volume_that_the_scheduler_places_has_to_fit_on_each_node(load):
    """A patch keeps Pods away from the control plane that has the volume of notes."""
    home = with_static_volumes(load, small="porch")
    add_patch(home, "cluster: {allowSchedulingOnControlPlanes: false}")
    assert "- node/porch:disk-space" in fix_of(home, "talos-disks-have-room")


def test_apps_that_write_to_one_share_need_no_permission(load):
    share = {"name": "media", "nfs": {"server": "192.0.2.200", "path": "/media"}}
    pods = {"containers": [{"name": "main", "image": "example.org/app:1", "volumeMounts": [{"name": "media", "mountPath": "/media"}]}]}
    home = load("one-machine", *(found for app in ("fetcher", "player") for found in website(app, app, pods={**pods, "volumes": [share]})))
    home.init(all_at_once=True)
    assert {home.plan.apps[app].method for app in ("fetcher", "player")} == {"shared"}
    assert "concurrent-shares" not in home.read("phases/apps.yaml")
    assert "folders-have-no-other-writers" not in blocks(home)


def test_all_at_once_migration_to_an_existing_talos_is_refused(load):
    home = load("one-machine", talos=fresh_talos())
    printed = home.migrate("init", "--strategy", "all-at-once", "--target-context", "talos")
    assert (printed.code, "the Talos cluster already exists" in printed.text) == (2, True)
    assert home.migrate(*printed.text.partition("next migrate ")[2].split()).code == 0
