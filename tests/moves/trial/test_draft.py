"""What a trial takes from an app, and what it leaves out."""

import json
from dataclasses import replace

import pytest

from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import Member, Task, Volume
from portkey_migrate.core.sizes import GIB
from portkey_migrate.data.copy.copies import FIRST, Pass
from portkey_migrate.moves.recorded import stored_items
from portkey_migrate.moves.trial import recipe
from portkey_migrate.moves.trial.draft import read_draft
from portkey_migrate.moves.trial.isolation import POLICIES_OF_A_CLUSTER
from tests.support.inventories import inventory_with
from tests.support.manifests import claim, manifest, service, workload
from tests.support.two_clusters import TwoClusters

TRIAL = "pm-try-wiki"
DEFAULT = {"storageclass.kubernetes.io/is-default-class": "true"}
DATA = Volume("wiki", "data", "wiki-data", "1Gi", "local-path", way="copy")


def draft_of(*workloads, on_both=(), on_k3s=(), on_talos=(), **inventory):
    platform = [service("kube-system", "kube-dns", clusterIP="10.96.0.10"), manifest("StorageClass//local", annotations=DEFAULT, provisioner="a/b")]
    clusters = TwoClusters([*workloads, *on_both, *on_k3s], [*platform, *workloads, *on_both, *on_talos])
    members = (Member(found["kind"], found["metadata"]["name"], 2, found["metadata"]["namespace"]) for found in workloads)
    return read_draft(clusters.context(inventory_with(*members, **inventory)), TRIAL, 5 * GIB)


def with_container(pods=None, **container):
    return workload("Deployment/wiki/wiki", pods={"containers": [{"name": "main", "image": "wiki:1", **container}], **(pods or {})})


@pytest.mark.parametrize(
    ("source", "is_empty_folder", "needs"),
    [
        ({"nfs": {"server": "nas", "path": "/films"}}, True, ("the share nas:/films",)),
        ({"hostPath": {"path": "/srv/films"}}, True, ("/srv/films of its node",)),
        ({"hostPath": {"path": "/dev/ttyUSB0"}}, False, ("/dev/ttyUSB0 of its node",)),
        ({"hostPath": {"path": "/etc/localtime"}}, False, ()),
        ({"persistentVolumeClaim": {"claimName": "of-others"}}, True, ("its volume real",)),
        ({"csi": {"driver": "smb.csi.k8s.io"}}, True, ("its volume real",)),
        ({"ephemeral": {"volumeClaimTemplate": {}}}, True, ()),
    ],
)
def test_no_real_volume_is_mounted(source, is_empty_folder, needs):
    mounts = [{"name": "real", "mountPath": "/real"}]
    draft = draft_of(with_container({"volumes": [{"name": "real", **source}]}, volumeMounts=mounts))
    spec = draft.pods[0].spec
    assert (spec["volumes"], spec["containers"][0]["volumeMounts"]) == (([{"name": "real", "emptyDir": {}}], mounts) if is_empty_folder else ([], []))
    assert draft.needs == needs


def test_pod_has_no_account_priority_device_or_port_of_its_node_but_pulls_with_the_login_of_its_account():
    resources = {"limits": {"gpu.intel.com/i915": "1", "memory": "1Gi"}}
    app = with_container(
        {"serviceAccountName": "admin", "priorityClassName": "high"}, resources=resources, ports=[{"containerPort": 53, "hostPort": 53}]
    )
    draft = draft_of(app, on_both=[manifest("ServiceAccount/wiki/admin", imagePullSecrets=[{"name": "login"}]), manifest("Secret/wiki/login")])
    assert not [word for word in ("admin", "high", "i915", "hostPort") if word in json.dumps(draft.pods[0].spec)]
    assert draft.pods[0].spec["containers"][0]["resources"] == {"limits": {"memory": "1Gi"}}
    assert ([key.name for key in draft.settings], draft.needs) == (["login"], ("the device gpu.intel.com/i915",))


def test_rights_and_other_name_servers_are_needs():
    draft = draft_of(with_container({"dnsPolicy": "None"}), owned=("RoleBinding/wiki/reader",))
    assert draft.needs == ("the permissions of RoleBinding reader", "the DNS servers of its `dnsPolicy`")


def test_token_of_an_account_is_not_copied():
    token = manifest("Secret/wiki/token", type="kubernetes.io/service-account-token")
    draft = draft_of(workload("Deployment/wiki/wiki", secrets=["token"]), on_both=[token])
    assert (draft.settings, draft.needs) == ([], ("the token token",))


def test_cron_job_gets_no_pod_and_service_no_address_of_the_network():
    public = service("wiki", "wiki", type="LoadBalancer", externalIPs=["192.0.2.9"], clusterIP="10.43.0.7", ports=[{"port": 80, "nodePort": 30080}])
    draft = draft_of(with_container(), workload("CronJob/wiki/mail"), on_both=[public])
    assert [pod.name for pod in draft.pods] == ["wiki"]
    assert [*draft.services.values()] == [{"selector": {"app": "wiki"}, "ports": [{"port": 80}]}]


def test_each_pod_of_a_stateful_set_has_its_own_copy():
    database = workload("StatefulSet/wiki/db", spec={"serviceName": "db", "volumeClaimTemplates": [{"metadata": {"name": "data"}}]})
    draft = draft_of(database, volumes=tuple(replace(DATA, claim=f"data-db-{ordinal}") for ordinal in range(2)))
    originals = {copy.claim: copy.volume.claim for copy in draft.copies}
    mounted = {pod.spec["hostname"]: originals[pod.spec["volumes"][0]["persistentVolumeClaim"]["claimName"]] for pod in draft.pods}
    assert mounted == {"db-0": "data-db-0", "db-1": "data-db-1"}


def test_full_name_of_a_pod_leads_to_that_pod_in_the_trial():
    headless = service("wiki", "db", clusterIP="None", ports=[{"port": 27017}])
    steps = {step.name: step for step in recipe.forward(draft_of(workload("StatefulSet/wiki/db", spec={"serviceName": "db"}), on_both=[headless]))}
    names = steps["trial-pod:db-0"].names
    assert names["db-0.db.wiki"] == recipe.ITSELF
    to_the_other = steps[f"trial-object:{names['db-1.db.wiki']}"].spec
    assert to_the_other["selector"] == {"statefulset.kubernetes.io/pod-name": "db-1"}
    assert 27017 in [port["port"] for port in to_the_other["ports"]]


def test_claim_for_one_pod_starts_empty():
    taken = manifest("PersistentVolumeClaim/wiki/data", {"accessModes": ["ReadWriteOncePod"]})
    draft = draft_of(workload("Deployment/wiki/wiki", claims=["data"]), on_both=[taken], volumes=(DATA,))
    assert (draft.copies, draft.empty) == ([], ("PVC data was empty, because only one Pod can mount it",))


@pytest.mark.parametrize(
    ("setting", "needs"),
    [
        ("http://wiki.wiki.svc:80/", ()),
        ("http://localhost:9000", ()),
        ("http://login.auth/", ("Service auth/login",)),
        ("postgres://anna:p@ss/word@192.0.2.5/wiki", ("192.0.2.5, which its settings name",)),
        ("https://wiki.example.org/feed", ("wiki.example.org, which its settings name",)),
    ],
)
def test_what_its_settings_name_outside_is_a_need(setting, needs):
    assert draft_of(workload("Deployment/wiki/wiki", env=[setting]), on_both=[service("wiki", "wiki"), service("auth", "login")]).needs == needs


@pytest.mark.parametrize(
    ("workloads", "reason"),
    [
        ([with_container({"hostNetwork": True})], "has `hostNetwork`"),
        ([with_container(securityContext={"privileged": True})], "is privileged"),
        ([with_container(securityContext={"capabilities": {"add": ["NET_ADMIN"]}})], "NET_ADMIN"),
        ([workload("CronJob/wiki/mail")], "neither CronJobs nor operators"),
        ([workload("Deployment/wiki/web"), workload("Deployment/other/web")], "only one namespace"),
    ],
)
def test_app_is_refused_with_the_reason(workloads, reason):
    with pytest.raises(Blocked, match=reason):
        draft_of(*workloads)


def test_workload_that_cannot_be_cut_off_is_left_out_with_what_only_it_uses():
    vpn = workload("Deployment/wiki/vpn", claims=["data"], secrets=["key"], env=["https://vpn.example.org"], pods={"hostNetwork": True})
    on_both = [service("wiki", "wiki"), service("wiki", "vpn"), manifest("Secret/wiki/key"), *claim("wiki", "data")]
    draft = draft_of(workload("Deployment/wiki/wiki", env=["http://vpn:80"]), vpn, on_both=on_both, volumes=(DATA,))
    assert [pod.name for pod in draft.pods] == [key.name for key in draft.services] == ["wiki"]
    assert (draft.copies, draft.settings, draft.needs) == ([], [], ("Service wiki/vpn",))
    judge = next(step for step in recipe.forward(draft) if step.name == "judge-trial")
    assert judge.left_out == ("A trial lacks Deployment vpn: it has `hostNetwork`, so it cannot be cut off",)
    assert stored_items.from_data(json.loads(json.dumps(stored_items.to_data(judge)))) == judge


@pytest.mark.parametrize(
    "on_talos",
    [
        manifest("PersistentVolume//spare", {"storageClassName": "local"}),
        manifest("StorageClass//local", annotations=DEFAULT, provisioner="kubernetes.io/no-provisioner"),
        manifest("StorageClass//local", annotations=DEFAULT, provisioner="nfs.csi.k8s.io", parameters={"subDir": "films"}),
    ],
)
def test_copy_gets_no_class_that_could_give_it_a_real_volume(on_talos):
    with pytest.raises(Blocked, match="no StorageClass"):
        draft_of(workload("Deployment/wiki/wiki", claims=["data"]), on_talos=[on_talos], volumes=(DATA,))


@pytest.mark.parametrize(("free", "copied"), [(9, ["data", "more"]), (3.5, ["data"]), (2.8, []), (2.1, ["data", "more"])])
def test_copy_is_left_out_if_a_longhorn_replica_could_fill_its_disk(free, copied):
    """Longhorn gives no replica to a disk of which less than a quarter is free."""
    disks = {"disk": {"path": "/var/lib/longhorn", "allowScheduling": True}}
    status = {"diskStatus": {"disk": {"storageMaximum": 10 * GIB, "storageAvailable": int(free * GIB)}}}
    longhorn = [
        manifest("StorageClass//local", annotations=DEFAULT, provisioner="driver.longhorn.io"),
        manifest("Node.longhorn.io/longhorn-system/cellar", {"disks": disks}, status=status),
    ]
    app = workload("Deployment/wiki/wiki", claims=["data", "more"])
    draft = draft_of(app, on_talos=longhorn, volumes=(DATA, replace(DATA, claim="more")))
    assert [copy.volume.claim for copy in draft.copies] == copied
    assert sum("node cellar" in text for text in draft.empty) == 2 - len(copied)


def test_policy_of_the_cluster_may_allow_only_dns():
    def allowing(port):
        return [manifest(f"{POLICIES_OF_A_CLUSTER[0]}//all", {"endpointSelector": {}, "egress": [{"toPorts": [{"ports": [{"port": port}]}]}]})]

    assert draft_of(with_container(), on_talos=allowing("53")).pods
    with pytest.raises(Blocked, match="CiliumClusterwideNetworkPolicy all allows outgoing connections"):
        draft_of(with_container(), on_talos=allowing("443"))


def test_app_runs_only_while_the_policy_exists_and_each_step_can_be_stored():
    draft = draft_of(workload("Deployment/wiki/wiki", claims=["data"]), on_both=[service("wiki", "wiki"), *claim("wiki", "data")], volumes=(DATA,))
    back = recipe.TRIAL_TASK.back(Task("migrate-try-wiki", "trial", ""), recipe.inventory_for_removal(draft))["todo"]
    items = [*recipe.forward(draft), *back]
    order = ["start-copy:source/wiki/data", "trial-policy:pm-cut-off", "trial-pod:wiki", "trial-removal:wiki", f"undo-namespace:{TRIAL}"]
    assert [item.name for item in items if item.name in order] == order
    assert [stored_items.from_data(json.loads(json.dumps(stored_items.to_data(item)))) for item in items] == items


def test_trial_of_a_move_stops_each_of_its_pods_after_the_verdict():
    draft = draft_of(workload("Deployment/wiki/wiki"), on_both=[service("wiki", "wiki")])
    names = [item.name for item in recipe.forward(draft, recipe.Afterwards.STOPPED)]
    assert names[-4:] == ["judge-trial", "trial-stop:wiki", "trial-stop:pm-prover", "trial-stop:pm-asker"]


def test_receivers_are_dismissed_before_the_app_starts():
    draft = draft_of(workload("Deployment/wiki/wiki", claims=["data"]), on_both=[service("wiki", "wiki"), *claim("wiki", "data")], volumes=(DATA,))
    kinds = [item.kind for item in recipe.forward(draft)]
    assert kinds.index("dismiss-copy") < kinds.index("trial-pod")


def test_throwaway_copy_shares_no_helper_and_no_claim_with_the_real_one():
    real, throwaway = Pass("wiki", "data", "source", FIRST), Pass("wiki", "data", "source", FIRST, TRIAL)
    assert Pass.of(throwaway.ref) == throwaway
    assert {*real.helpers()}.isdisjoint(throwaway.helpers())
    assert throwaway.pod("target").namespace == TRIAL
    assert throwaway.claim_on("source") == "data" != throwaway.claim_on("target")


def running(owner, name, created="2027-01-01T00:00:00Z", ready="True"):
    pod = manifest(f"Pod/wiki/{name}", owner["spec"]["template"]["spec"], owner=owner, status={"conditions": [{"type": "Ready", "status": ready}]})
    pod["metadata"]["creationTimestamp"] = created
    return pod


@pytest.mark.parametrize(
    ("pods", "on_k3s", "hostname"),
    [
        ({}, [("wiki-new", "2027-01-02T00:00:00Z"), ("wiki-old",)], "wiki-old"),
        ({}, [("wiki-ready", "2027-01-02T00:00:00Z"), ("wiki-locked-out", "2027-01-01T00:00:00Z", "False")], "wiki-ready"),
        ({"subdomain": "wiki"}, [("wiki-x7k2p",)], "wiki-x7k2p"),
        ({"hostname": "own"}, [("wiki-x7k2p",)], "own"),
        ({"subdomain": "wiki", "setHostnameAsFQDN": True}, [("wiki-x7k2p",)], None),
        ({}, [("wiki.v2-x7k2p",)], None),
        ({}, [("w" * 64,)], None),
        ({}, [], None),
    ],
    ids=["oldest", "ready", "subdomain", "own-name", "name-has-the-namespace", "dot", "too-long", "no-pod"],
)
def test_pod_has_the_host_name_of_the_one_that_runs_if_kubernetes_allows_that(pods, on_k3s, hostname):
    app = workload("DaemonSet/wiki/wiki", pods={"containers": [{"name": "main", "image": "wiki:1"}], **pods})
    (pod,) = draft_of(app, on_k3s=[running(app, *facts) for facts in on_k3s]).pods
    assert (pod.name, pod.spec.get("hostname")) == ("wiki", hostname)
