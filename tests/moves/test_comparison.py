"""The comparison of an app with its record, and what a rollback says about it."""

from copy import deepcopy
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest

from portkey_migrate.apps.local_time.mounts import with_config_map
from portkey_migrate.apps.objects.state import both_sides_are_recorded
from portkey_migrate.commands.session import finish
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import App, Member, Ref, Volume
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import ok
from portkey_migrate.core.model.ways import COPY, REMOUNT
from portkey_migrate.journal import guard_file
from portkey_migrate.journal.guard_file import GuardRecord
from portkey_migrate.journal.rows import NewRow, Row, Subject
from portkey_migrate.moves.comparison import Record, compare
from portkey_migrate.moves.methods import METHODS
from portkey_migrate.moves.recipes.leftovers import KEPT_FILES
from portkey_migrate.moves.rollback.changed_app import ChangedApp
from portkey_migrate.moves.state_machines.app import ONE_BY_ONE
from tests.support.fake_clock import FakeClock
from tests.support.fake_cluster import all_objects
from tests.support.inventories import inventory_with
from tests.support.journals import EMPTY_PLAN

NOW = datetime(2026, 11, 24, 14, 6, tzinfo=UTC)
START = Row(1, 3, "scale-up", {"effect": "starts:target"}, attempt=1)
NEW_ARGUMENTS = "Deployment/shop/shop was changed on Talos (the clusters differ in args of container web)"


class Cluster:
    def __init__(self, image):
        self.objects, self.errors = {}, {}
        self.container = {"name": "web", "image": image, "envFrom": [{"secretRef": {"name": "key"}}]}
        self.pods = {"containers": [self.container], "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}
        self.spec = self.add("Deployment", "shop", spec={"replicas": 1, "template": {"metadata": {"labels": {"app": "shop"}}, "spec": self.pods}})[
            "spec"
        ]
        self.secret = self.add("Secret", "key", data={"key": "hmac:1"})

    def add(self, kind, name, **content):
        return self.objects.setdefault(name, {"kind": kind, "metadata": {"name": name, "namespace": "shop"}, **content})

    def list(self, kind, _namespace):
        if kind in self.errors:
            raise Unreachable("no answer", status=self.errors[kind])
        return [found for found in self.objects.values() if found["kind"] == kind], ""

    def all_objects(self, in_parallel):
        return all_objects(deepcopy([*self.objects.values()]))


class Home:
    """Two clusters, and the journal of one app."""

    replicas = 1
    plan = EMPTY_PLAN

    def __init__(self, state):
        self.k3s, self.talos, self.state, self.said = Cluster("web:1"), Cluster("web:1@sha256:old"), state, []
        self.inventory_changes = {}
        self.recorded = [Row(1, 1, "images-are-equal", {}, result=ok("", value="sha256:old"))]
        self.moves = [SimpleNamespace(id=1, purpose=None, leaves="prepared", reaches="started", direction="forward", ended=NOW)]

    def transitions(self, _subject):
        return self.moves

    def rows(self, transition):
        return self.recorded if transition == 1 else []

    def context(self, *_):
        systems, app = {"source": self.k3s, "target": self.talos}, App("shop", "copy", (), 60.0, 0.0)
        inventory = inventory_with(
            Member("Deployment", "shop", self.replicas, "shop"), volumes=(Volume("shop", "data", "pv", "1Gi", "", way=REMOUNT),)
        )
        inventory = replace(inventory, **self.inventory_changes)
        return Context(
            "app/shop", "pm", FakeClock(NOW), systems, None, None, app, None, inventory, plan=self.plan, migration=NothingBegun(), identity=systems
        )

    def move(self):
        self.recorded += [Row(1, 2, "both-sides-are-recorded", {}, result=both_sides_are_recorded(self.context())), START]
        return self

    def found(self):
        return {
            change.text: "carried" if change.carry else "asked" if change.remedy else "said"
            for change in compare(Record(self, "app/shop"), self.context())
        }

    def rollback(self, to="prepared"):
        subjects = SimpleNamespace(journal=self, context=self.context, method=lambda _: METHODS["copy"])
        subjects.started_rows = lambda *_: [(None, START)]
        return ChangedApp(subjects, self.said.append, Subject("app", "shop", "protected", 7, "copy"), ONE_BY_ONE, to)


@pytest.fixture
def home(tmp_path):
    return Home(tmp_path)


def new_password(*clusters):
    for n, cluster in enumerate(clusters):
        cluster.secret["data"] = {"key": f"{cluster.secret['data']['key']}{n}"}


def worker(cluster):
    cluster.add("Deployment", "worker", spec={"template": {"spec": cluster.pods}})


def autoscale(_k3s, talos):
    talos.add("HorizontalPodAutoscaler", "auto", spec={"scaleTargetRef": {"kind": "Deployment", "name": "shop"}})
    talos.spec["replicas"] = 4


def renew_certificate(k3s, talos):
    talos.secret["type"], talos.secret["metadata"]["annotations"] = "kubernetes.io/tls", {"cert-manager.io/certificate-name": "key"}
    new_password(k3s, talos)


def deploy_with_flux(k3s):
    k3s.add("Kustomization", "apps", status={"inventory": {"entries": [{"id": "shop_key__Secret"}]}})


@pytest.mark.parametrize(
    "change",
    [
        autoscale,
        renew_certificate,
        lambda _, talos: talos.container.update(image="web:1"),
        lambda _, talos: talos.spec.update(replicas=0),
        lambda _, talos: talos.spec["template"]["metadata"].update(annotations={"restartedAt": "today"}),
        lambda *both: [cluster.container.update(image="web:2") for cluster in both],
        lambda *both: [*map(new_password, both)],
    ],
)
def test_ordinary_life_is_no_change(home, change):
    home.talos.pods["nodeSelector"] = {"differs": "on purpose"}
    change(home.move().k3s, home.talos)
    assert home.found() == {}


@pytest.mark.parametrize(
    ("change", "text", "outcome"),
    [
        (lambda _, talos: new_password(talos), "Secret/shop/key was changed on Talos (the clusters differ in key key)", "carried"),
        (lambda k3s, _: new_password(k3s), "Secret/shop/key was changed on K3s only (the clusters differ in key key)", "said"),
        (new_password, "Secret/shop/key was changed on K3s and on Talos (the clusters differ in key key)", "asked"),
        (lambda _, talos: talos.objects.pop("shop"), "Deployment/shop/shop was removed on Talos", "said"),
        (lambda _, talos: talos.container.update(args=["-v"]), NEW_ARGUMENTS, "asked"),
        (lambda _, talos: talos.container.update(image="web:1@sha256:new"), "shop/web has the new image web:1@sha256:new on Talos", "asked"),
        (lambda _, talos: talos.spec.update(replicas=2), "Deployment/shop/shop was scaled from 1 to 2 on Talos", "asked"),
        (lambda _, talos: talos.add("NetworkPolicy", "deny", spec={}), "NetworkPolicy/shop/deny was added on Talos", "asked"),
        (lambda _, talos: worker(talos), "Deployment/shop/worker on Talos mounts claim data, and does not go back", "asked"),
        (lambda _, talos: talos.errors.update(Secret=403), "Secret cannot be compared without the roles that `migrate roles` prints", "said"),
    ],
)
def test_change_is_found(home, change, text, outcome):
    change(home.move().k3s, home.talos)
    assert home.found() == {text: outcome}


@pytest.mark.parametrize(
    ("before", "obstacle"),
    [
        (worker, "others read it too"),
        (deploy_with_flux, "Kustomization apps deploys it"),
        (new_password, "it already differed from the one on K3s"),
        (
            lambda k3s: k3s.secret["metadata"].update(
                ownerReferences=[{"apiVersion": "bitnami.com/v1alpha1", "kind": "SealedSecret", "name": "key"}]
            ),
            "Sealed Secrets writes it",
        ),
        (lambda k3s: k3s.secret["metadata"].update(ownerReferences=[{"kind": "Database", "name": "key"}]), "a controller writes it"),
        (lambda k3s: k3s.secret.update(immutable=True), "K3s cannot update it"),
    ],
)
def test_setting_that_cannot_go_back_is_asked_about(home, before, obstacle):
    before(home.k3s)
    home.move().talos.secret["data"] = {"key": "hmac:new"}
    assert home.found() == {f"Secret/shop/key was changed on Talos (the clusters differ in key key), but {obstacle}": "asked"}


def test_new_claim_is_named_also_if_k3s_has_one_of_that_name(home):
    for cluster in (home.move().k3s, home.talos):
        cluster.pods["volumes"].append({"name": "more", "persistentVolumeClaim": {"claimName": "more"}})
    assert home.found() == {"PersistentVolumeClaim/shop/more is new on Talos, and its data does not go back": "asked"}


def test_policy_that_would_return_is_asked_about(home):
    for cluster in (home.k3s, home.talos):
        cluster.add("NetworkPolicy", "deny", spec={})
    del home.move().talos.objects["deny"]
    assert home.found() == {"NetworkPolicy/shop/deny was removed on Talos": "asked"}


def test_move_is_blocked_if_talos_mounts_another_claim(home):
    home.talos.pods["volumes"][0]["persistentVolumeClaim"]["claimName"] = "other"
    assert both_sides_are_recorded(home.context()).verdict == "block"


def test_change_that_stayed_on_talos_is_known_after_a_second_move(home):
    home.move().talos.container["args"] = ["-v"]
    assert home.move().found() == {NEW_ARGUMENTS: "asked"}


def test_journal_without_a_record_gives_only_warnings(home):
    new_password(home.talos)
    assert home.rollback().warning() == ""
    assert "Secret/shop/key differs between K3s and Talos" in home.said[-1]["text"]


def test_only_the_new_values_are_sent_in_the_downtime(home):
    rows, rollback = [NewRow("stop", {}), NewRow("open", {"effect": "allows-starts:source"})], home.move().rollback()
    assert (rollback.warning(), rollback.rows(rows), home.said) == ("", rows, [])
    new_password(home.talos)
    assert rollback.warning() == ""
    kinds = [row.name.partition(":")[0] for row in rollback.rows(rows)]
    assert kinds == ["keep-setting", "stop", "carry-setting", "open", "return-carried-fields"]


def test_finish_says_that_files_kept_on_talos_are_the_only_copy(home, monkeypatch):
    monkeypatch.setattr(finish, "refs_of", lambda _: [Ref("target", KEPT_FILES, "shop", "data/kept"), Ref("target", "Pod", "shop", "relay")])
    (warning,) = finish.Finisher._only_copies(SimpleNamespace(_apps=list), home.context())
    assert warning.startswith("This deletes shop/data/kept, the only copy")


@pytest.mark.parametrize(("nodes", "staying"), [({}, 2), ({"shed": SimpleNamespace(new=None)}, 1)])
def test_finish_lists_no_kept_files_of_a_converted_machine(home, monkeypatch, nodes, staying):
    monkeypatch.setattr(finish, "kept_files", lambda _: [Ref(side, KEPT_FILES, "shop", "data/kept") for side in ("source", "target")])
    finisher = SimpleNamespace(_apps=list, plan=SimpleNamespace(nodes=nodes), subjects=SimpleNamespace(find=str, inventory=str))
    assert len([*finish.Finisher._in_the_clusters(finisher, [], home.context())]) == staying


def test_failed_comparison_is_asked_about_once(home):
    home.move().talos.errors["Secret"] = 500
    rollback = home.rollback()
    assert [bool(rollback.warning()) for _ in range(2)] == [True, False]


@pytest.mark.parametrize("has_record", [True, False])
def test_rollback_warns_of_an_update(home, has_record):
    (home.move() if has_record else home).talos.container["image"] = "web@sha256:new"
    assert home.rollback().warning().startswith("Warning: shop has a new image on Talos. The old version may not be able to read")


def test_update_that_guard_has_seen_counts_until_a_rollback(home):
    guard_file.save(home.state, GuardRecord(frozenset(), {"app/shop": (NOW.isoformat(), "shop has a new image on Talos")}))
    assert home.move().rollback().warning().startswith("Warning: shop has a new image on Talos (found Tue 2026-11-24 14:06 UTC)")
    home.moves.append(
        SimpleNamespace(id=2, purpose=None, leaves="protected", reaches="prepared", direction="back", ended=NOW + timedelta(seconds=60))
    )
    assert home.rollback().warning() == ""


@pytest.mark.parametrize("to", ["prepared", "planned"])
def test_role_that_may_not_compare_gives_a_warning(home, to):
    home.move().talos.errors["Secret"] = 403
    assert home.rollback(to).warning() == ""
    assert "Secret cannot be compared" in home.said[-1]["text"]


def test_workload_that_moved_asleep_is_named_once_it_runs(home):
    home.replicas = home.k3s.spec["replicas"] = home.talos.spec["replicas"] = 0
    assert home.move().found() == {}
    home.talos.spec["replicas"] = 1
    assert home.found() == {"Deployment/shop/shop was switched on after its move, and stays off on K3s until you start it there": "said"}


def test_move_is_blocked_if_both_clusters_mount_a_claim_that_it_does_not_copy(home):
    for cluster in (home.k3s, home.talos):
        cluster.pods["volumes"][0]["persistentVolumeClaim"]["claimName"] = "big"
    result = both_sides_are_recorded(home.context())
    assert (result.verdict, "PersistentVolumeClaim/shop/big" in result.message) == ("block", True)


def test_time_zone_that_the_move_has_added_is_no_differing_field(home):
    key = ObjectKey("Deployment", "shop", "shop")
    home.inventory_changes = {"timezone": "Asia/Dhaka", "zone_mounts": (str(key),)}
    home.k3s.pods["volumes"].append({"name": "zone", "hostPath": {"path": "/etc/localtime"}})
    home.k3s.container["volumeMounts"] = [{"name": "zone", "mountPath": "/etc/localtime"}]
    home.talos.pods.update(with_config_map(home.k3s.pods, key, "Asia/Dhaka"))
    home.move().talos.pods["containers"][0]["args"] = ["--new"]
    assert home.found() == {NEW_ARGUMENTS: "asked"}


def test_claim_in_place_of_a_folder_is_no_differing_field_and_the_remedy_works(home):
    home.inventory_changes = {"volumes": (Volume("shop", "data", "pv", "1Gi", "", way=COPY, folder="/srv/shop"),)}
    home.k3s.pods["volumes"] = [{"name": "data", "hostPath": {"path": "/srv/shop"}}]
    home.move().talos.container["args"] = ["--new"]
    assert home.found() == {NEW_ARGUMENTS: "asked"}
    home.k3s.container["args"] = ["--new"]
    assert home.found() == {}


def test_folder_that_is_mounted_again_on_talos_is_a_differing_field(home):
    home.inventory_changes = {"volumes": (Volume("shop", "data", "pv", "1Gi", "", way=COPY, folder="/srv/shop"),)}
    home.k3s.pods["volumes"] = [{"name": "data", "hostPath": {"path": "/srv/shop"}}]
    home.move().talos.pods["volumes"] = [{"name": "data", "hostPath": {"path": "/var/shop"}}]
    assert "differ in volumes" in str(home.found())


def test_node_of_talos_is_no_differing_field(home):
    home.plan = replace(EMPTY_PLAN, node_names={"attic": "cellar"})
    home.k3s.pods["nodeSelector"] = {"kubernetes.io/hostname": "attic"}
    home.talos.pods["nodeSelector"] = {"kubernetes.io/hostname": "cellar"}
    home.move().talos.container["args"] = ["--new"]
    assert home.found() == {NEW_ARGUMENTS: "asked"}


@pytest.fixture(params=["beside a workload", "alone"])
def with_nas(home, request):
    """An app that has moved with a Service for another computer."""
    home.inventory_changes = {"owned": ("Service/shop/nas",), "route_namespaces": ("shop",)}
    for cluster in (home.k3s, home.talos):
        cluster.add("Service", "nas", spec={})
        addresses = cluster.add("EndpointSlice", "addresses", endpoints=[{"addresses": ["192.0.2.77"]}], ports=[{"port": 80}])
        addresses["metadata"]["labels"] = {"kubernetes.io/service-name": "nas"}
    if request.param == "beside a workload":
        return home.move()
    home.inventory_changes["members"] = ()
    home.move().recorded.remove(START)
    assert home.recorded[-1].result.values["needs_no_start"]  # journals have this name
    return home


@pytest.mark.parametrize(
    ("name", "change"),
    [
        ("addresses", {"endpoints": [{"addresses": ["192.0.2.78"]}]}),
        ("addresses", {"ports": [{"port": 81}]}),
        ("nas", {"spec": {"externalName": "nas.example"}}),
    ],
)
def test_new_destination_of_a_service_is_named_until_both_clusters_have_it(with_nas, name, change):
    with_nas.talos.objects[name].update(change)
    assert with_nas.found() == {"Service/shop/nas was changed on Talos (its endpoints or its external name)": "asked"}
    assert "this deletes shop on Talos" in with_nas.rollback("planned").warning()
    with_nas.k3s.objects[name].update(change)
    assert with_nas.found() == {}


def test_destination_that_only_k3s_has_got_is_named(with_nas):
    with_nas.k3s.objects["addresses"]["endpoints"] = [{"addresses": ["192.0.2.79"]}]
    assert with_nas.found() == {"Service/shop/nas was changed on K3s only (its endpoints or its external name)": "said"}


def test_address_that_a_program_writes_for_its_pod_is_no_change(with_nas):
    with_nas.talos.objects["addresses"]["endpoints"].append({"addresses": ["10.244.0.9"], "targetRef": {"kind": "Pod"}})
    assert with_nas.found() == {}


def test_endpoints_that_may_not_be_read_are_not_called_changed(with_nas):
    with_nas.talos.errors["EndpointSlice"] = 403
    assert with_nas.found() == {"EndpointSlice and Service cannot be compared without the roles that `migrate roles` prints": "said"}


@pytest.mark.parametrize(
    ("kind", "name", "change", "field"),
    [
        ("NetworkPolicy", "deny", {"ingress": [{}]}, "spec.ingress"),
        ("PersistentVolumeClaim", "data", {"resources": {"requests": {"storage": "2Gi"}}}, "size"),
    ],
)
def test_changed_field_is_named(home, kind, name, change, field):
    home.k3s.add(kind, name, spec={})
    on_talos = home.talos.add(kind, name, spec={})
    home.move()
    on_talos["spec"].update(change)
    assert home.found() == {f"{kind}/shop/{name} was changed on Talos (the clusters differ in {field})": "asked"}


def test_changed_variable_is_named_without_its_value(home):
    for cluster in (home.k3s, home.talos):
        cluster.container["env"] = [{"name": "HOST", "value": "db"}, {"name": "URL", "value": "http://$(HOST)"}]
    home.move()
    home.talos.container["env"].reverse()
    home.talos.container["env"].append({"name": "KEY", "value": "new"})
    fields = "environment variable KEY of container web and environment variable URL of container web"
    assert home.found() == {f"Deployment/shop/shop was changed on Talos (the clusters differ in {fields})": "asked"}
