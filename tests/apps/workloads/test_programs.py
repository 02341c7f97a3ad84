"""Rules find an image, a name or a setting in each container, and in variables, ConfigMaps and Secrets alike."""

import base64

import pytest

from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.assignment import propose
from portkey_migrate.inspection.assignment.objects import ClusterObjects
from portkey_migrate.moves.registry import check_by_id
from portkey_migrate.planning.k3s.proposed_methods import propose_methods
from portkey_migrate.systems.kube.mentions import MENTIONS, Mentions
from tests.support.manifests import claim, ingress, manifest, service, workload
from tests.support.speedtest import clusters  # noqa: F401 - a fixture

SHOP = "Deployment/shop/shop"
MAIN = {"name": "main", "image": "shop"}
OTHERS = [
    service("shop", "db", clusterIP="10.43.0.7"),
    ingress("login", "login"),
    manifest("Job/shop/schema"),
    manifest("Node//attic", {"podCIDR": "10.42.0.0/24"}),
]
SOURCES = ["argument", "variable", *(f"configMap {way}" for way in ("key", "all", "file")), *(f"secret {way}" for way in ("key", "all", "projected"))]


def mentions(key, text):
    secret = manifest("Secret/shop/settings", data={key: base64.b64encode(text.encode()).decode()})
    return Mentions(grouped((found["kind"], found) for found in OTHERS)).of(secret)


def beside(place, container):
    if place == "container":
        return {"containers": [MAIN, {"name": "other", **container}]}
    return {"initContainers": [{"name": "other", **container, **({"restartPolicy": "Always"} if place == "sidecar" else {})}]}


def told(text, source, place, **fields):
    """The assignment of a cluster in which a second container of the shop gets a text."""
    kind, _, way = source.rpartition(" ")
    named = {"name": "settings"}
    container = {
        "argument": {"args": [text]},
        "variable": {"env": [{"name": "A", "value": text}]},
        "key": {"env": [{"name": "A", "valueFrom": {f"{kind}KeyRef": {**named, "key": "A"}}}]},
        "all": {"envFrom": [{f"{kind}Ref": named}]},
    }.get(way, {"volumeMounts": [named]})
    volumes = {"file": [{**named, kind: named}], "projected": [{**named, "projected": {"sources": [{kind: named}]}}]}.get(way, [])
    settings = [manifest("ConfigMap/shop/settings", data={"A": text}), manifest("Secret/shop/settings", **{MENTIONS: mentions("A", text)})]
    shop = workload(SHOP, pods={**beside(place, container | fields), "volumes": volumes})
    return propose(ClusterObjects.from_manifests([shop, *settings, OTHERS[0]]))


def proposal(*manifests):
    return propose_methods(propose(ClusterObjects.from_manifests(manifests)))["shop"]


@pytest.mark.parametrize("place", ["container", "sidecar", "init"])
@pytest.mark.parametrize("source", SOURCES)
def test_call_is_found_in_each_setting_of_each_container(source, place):
    assert told("postgres://shop:canary@db/shop", source, place).calls_of(ObjectKey.parse(SHOP)) == {ObjectKey("Service", "shop", "db")}


@pytest.mark.parametrize("source", SOURCES)
def test_device_of_a_privileged_sidecar_is_found_in_each_setting(source):
    assignment = told("port: /dev/ttyACM0", source, "sidecar", securityContext={"privileged": True})
    assert propose_methods(assignment)["shop"].reason == "only one cluster can have its device"


@pytest.mark.parametrize(
    ("key", "text", "expected"),
    [
        ("URL", "postgres://shop:canary@db:5432/canary", "db.shop.svc"),
        ("DB_HOST", "db\n", "db.shop.svc"),
        ("DB_PASSWORD", "db", None),
        ("URL", "https://canary.example/canary 192.168.7.7", None),
        ("config.yaml", "issuer: https://login.example/canary\nserver: 10.43.0.7", "10.43.0.7 login.example"),
        ("wait.sh", "kubectl wait job/schema", "job/schema"),
        ("PROXIES", "10.42.0.0/16,192.168.7.0/24,8.8.0.0/16", "10.42.0.0/16 192.168.7.0/24"),
        ("PROXIES", "192.168.7.0/24", None),
        ("PORT", "/dev/serial/by-id/canary", "/dev/serial"),
    ],
)
def test_secret_mentions_only_what_the_cluster_shows_anyway(key, text, expected):
    assert mentions(key, text).get(key) == expected


@pytest.mark.parametrize(
    ("place", "container", "method"),
    [
        ("container", {"image": "ghcr.io/tailscale/tailscale:v1"}, "singleton"),
        ("sidecar", {"image": "cloudflare/cloudflared", "args": ["tunnel", "run"]}, "singleton"),
        ("container", {"image": "cloudflare/cloudflared", "args": ["proxy-dns"]}, "stateless"),
        ("container", {"image": "fosrl/newt:1.15.0"}, "singleton"),
        ("container", {"image": "example/newton"}, "stateless"),
        ("container", {"image": "example/zerotier-exporter"}, "stateless"),
        ("container", {"image": "home.ddns.example/worker"}, "stateless"),
        ("init", {"image": "prom/alertmanager", "command": ["amtool"]}, "stateless"),
    ],
)
def test_sidecar_that_must_not_run_twice_decides_the_method(place, container, method):
    assert proposal(workload(SHOP, pods=beside(place, container))).method == method


def test_updater_of_dns_records_is_not_called_a_tunnel():
    assert proposal(workload(SHOP, image="ghcr.io/hotio/cloudflareddns")).reason == "two of them overwrite each other's DNS records"


def test_plan_that_runs_such_a_sidecar_twice_is_refused(clusters):  # noqa: F811 - a fixture
    clusters.source.put(workload("Deployment/speedtest/speedtest", pods=beside("sidecar", {"image": "tailscale/tailscale"})))
    result = check_by_id("app-keeps-no-data").run(clusters.context())
    assert (result.verdict, result.message) == ("block", "both clusters would run container other of speedtest (its key belongs to one device)")


@pytest.mark.parametrize(("place", "stated"), [("sidecar", {"shop/other": "postgres"}), ("init", None)])
def test_init_container_is_a_database_only_if_it_keeps_running(place, stated):
    container = {"image": "postgres:17", "volumeMounts": [{"name": "data", "mountPath": "/var/lib/postgresql"}]}
    found = proposal(workload(SHOP, claims=["data"], pods=beside(place, container)), *claim("shop", "data"))
    assert (found.settings.get("databases"), bool(found.databases)) == (stated, bool(stated))


@pytest.mark.parametrize(("on_talos", "verdict"), [("k3s", "block"), ("talos", "ok")])
def test_owner_of_external_dns_is_read_from_its_config_map(clusters, on_talos, verdict):  # noqa: F811 - a fixture
    container = {"image": "external-dns", "envFrom": [{"configMapRef": {"name": "dns"}}]}
    for cluster, owner in ((clusters.source, "k3s"), (clusters.target, on_talos)):
        cluster.put(workload("Deployment/dns/dns", pods=beside("sidecar", container)))
        cluster.put(manifest("ConfigMap/dns/dns", data={"EXTERNAL_DNS_TXT_OWNER_ID": owner}))
    assert check_by_id("dns-has-one-owner").run(clusters.context()).verdict == verdict
