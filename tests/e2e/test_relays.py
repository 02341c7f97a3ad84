"""Both clusters lead to an app wherever it runs, and a rollback leaves nothing of its relays."""

from tests.e2e.judge.users import ask
from tests.e2e.site.waiting import wait_for

NOTES, BLOG = "http://notes.home.arpa/", "http://blog.home.arpa/"
RELAYS = "--selector=portkey-migrate.io/relay"


def served_through_both(case, url):
    return [ask("GET", url, at=cluster.machine.address).node for cluster in case.clusters]


def test_apps_are_reached_through_both_clusters_in_each_state(case):
    case.deploy("notes.yaml", "blog.yaml")
    case.init()
    for app, url in (("notes", NOTES), ("blog", BLOG)):
        case.migrate(f"advance app {app} --to prepared -y")
        wait_for("the route of Talos", lambda url=url: served_through_both(case, url) == ["attic", "attic"])
        case.migrate(f"advance app {app} --to protected -y")
        wait_for("the route of K3s", lambda url=url: served_through_both(case, url) == ["cellar", "cellar"])

    # A Pod that replaces one of an active relay is active too, although the fence is closed.
    pods = case.source.kubectl("--namespace=notes", "get", "pods", RELAYS, "--output=name").split()
    case.source.kubectl("--namespace=notes", "delete", pods[0])
    case.source.kubectl("--namespace=notes", "wait", "--for=condition=Ready", "pods", RELAYS, "--timeout=5m")
    assert len(case.source.kubectl("--namespace=notes", "get", "pods", f"{RELAYS},app=notes", "--output=name").split()) == len(pods)

    for app, url in (("notes", NOTES), ("blog", BLOG)):
        case.migrate(f"rollback app {app} -y")
        wait_for("the route of Talos", lambda url=url: served_through_both(case, url) == ["attic", "attic"])
    faults = case.faults()
    for app in ("notes", "blog"):
        case.migrate(f"rollback app {app} --to planned -y")
    for cluster in case.clusters:
        wait_for(
            "the end of all relays", lambda cluster=cluster: "/pm-" not in cluster.kubectl("get", "all,secrets,namespaces", "-A", "--output=name")
        )
    assert faults == []
