"""What a plain `migrate preflight` tells an owner about the computer, and about changes after a preparation."""

from tests.e2e.operating import PLAN_NAME


def test_missing_kubectl_and_late_cluster_ips_are_named_with_their_remedies(case, installed):
    case.deploy("wiki.yaml")
    case.init_as_written()
    case.stop_users()
    lacks_kubectl(case, installed)
    gets_cluster_ips_after_its_preparation(case)


def lacks_kubectl(case, installed):
    path = case.environment["PATH"]
    case.environment["PATH"] = str(installed)
    output = case.migrate("preflight", status=3)
    case.environment["PATH"] = path
    assert "install kubectl on this computer" in output
    assert "name a login" not in output
    assert "kubectl is not installed" in output.partition("This computer and its access:")[2]


def set_peers_on_both_clusters(case, peers):
    for cluster in case.clusters:
        cluster.kubectl("set", "env", "--namespace=wiki", "deployment/wiki", f"PEERS={' '.join(peers)}")
    case.source.kubectl("rollout", "status", "--namespace=wiki", "deployment/wiki")


def gets_cluster_ips_after_its_preparation(case):
    """Other Services of Talos have these addresses."""
    addresses = [case.source.get(f"/api/v1/namespaces/wiki/services/{name}")["spec"]["clusterIP"] for name in ("db", "wiki")]
    case.target.kubectl("create", "namespace", "other")
    for name, address in zip(("first", "second"), addresses, strict=True):
        case.target.kubectl("create", "service", "clusterip", name, "--namespace=other", "--tcp=80", f"--clusterip={address}")
    case.migrate(f"advance app wiki --to prepared -y --confirm {PLAN_NAME}")
    set_peers_on_both_clusters(case, addresses)
    assert case.blocking_checks("app wiki") == ["app-needs-no-cluster-ip"]

    set_peers_on_both_clusters(case, ["db", "wiki"])  # the printed remedy
    assert "app-needs-no-cluster-ip" not in case.migrate("preflight")

    set_peers_on_both_clusters(case, addresses)
    case.accept_losses("- app/wiki:cluster-ip:wiki/db")
    refusal = case.migrate("preflight", status=3)
    assert "(the plan accepts only wiki/db)" in refusal
    case.accept_losses(refusal)
    assert "app/wiki:cluster-ip:wiki/wiki" in case.migrate("preflight").partition("Accepted by the plan:")[2]
