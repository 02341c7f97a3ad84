"""Both clusters lead to an app wherever it runs, and a rollback leaves nothing of its relays."""

from tests.e2e.judge.users import ask
from tests.e2e.runbook import follow_runbook
from tests.e2e.site.waiting import wait_for

NOTES, BLOG, BOARD = (f"http://{app}.home.arpa/" for app in ("notes", "blog", "board"))
RELAYS = "--selector=portkey-migrate.io/relay"


def served_through_both(case, url):
    return [ask("GET", url, at=cluster.machine.address).node for cluster in case.clusters]


def test_apps_are_reached_through_both_clusters_in_each_state(case):
    case.deploy("notes.yaml", "blog.yaml")
    case.init_as_written()
    for app, url in (("notes", NOTES), ("blog", BLOG)):
        case.migrate(f"advance app {app} --to prepared -y")
        wait_for("the route of Talos", lambda url=url: served_through_both(case, url) == ["attic", "attic"])
        case.migrate(f"advance app {app} --to protected -y")
        wait_for("the route of K3s", lambda url=url: served_through_both(case, url) == ["cellar", "cellar"])

    for app, url in (("notes", NOTES), ("blog", BLOG)):
        case.migrate(f"rollback app {app} -y")
        wait_for("the route of Talos", lambda url=url: served_through_both(case, url) == ["attic", "attic"])

    case.kill_after("advance app blog --to protected -y", "select-only-relays:")
    assert "portkey-migrate.io/relay-state" in case.source.get("/api/v1/namespaces/blog/services/blog")["spec"]["selector"]
    case.migrate("rollback app blog -y")
    wait_for("the app on K3s", lambda: served_through_both(case, BLOG) == ["attic", "attic"])
    assert case.faults() == []
    case.stop_users()

    case.migrate("advance app blog --to protected -y")
    case.source.kubectl("--namespace=blog", "delete", "pods", RELAYS)
    wait_for("a new Pod of the relay, which is active too", lambda: served_through_both(case, BLOG) == ["cellar", "cellar"])
    follow_runbook(case, "blog")
    wait_for("the app on K3s", lambda: served_through_both(case, BLOG) == ["attic", "attic"])
    for app in ("notes", "blog"):
        case.migrate(f"rollback app {app} --to planned -y")
    for cluster in case.clusters:
        wait_for(
            "the end of all relays", lambda cluster=cluster: "/pm-" not in cluster.kubectl("get", "all,secrets,namespaces", "-A", "--output=name")
        )


def test_relay_reaches_only_the_pods_for_which_it_stands_and_waits_as_the_plan_says(case):
    def pods_behind(path, cluster):
        return {ask("GET", f"{BOARD}{path}", at=cluster.machine.address).content.get("says") for _ in range(30)}

    case.deploy("board.yaml")
    case.stop_users()  # the judge would take the name of a new Pod for a changed answer
    case.init(board={"method": "stateless"})
    case.edit("migration.yaml", {"connection-wait": "4s"})
    case.migrate("advance app board --to prepared -y")
    (web,) = pods_behind("", case.source)
    assert web.startswith("web-")
    assert pods_behind("", case.target) == {web}

    case.source.kubectl("--namespace=board", "scale", "statefulset/db", "--replicas=2")
    wait_for("the second Pod", lambda: pods_behind("db", case.source) == {"db-0", "db-1"})
    assert pods_behind("db", case.target) == {"db-0"}

    (relay,) = case.target.kubectl("--namespace=board", "get", "pods", f"{RELAYS}=web", "--output=name").split()
    sockets = case.target.kubectl("--namespace=board", "exec", relay, "--", "cat", "/proc/net/tcp6")
    assert f"{0:032}:{8080:X}" in sockets, "it listens on all addresses of IPv6"

    case.source.kubectl("--namespace=board", "scale", "deployment/web", "--replicas=0")
    wait_for("the end of the Pod", lambda: web not in case.source.kubectl("--namespace=board", "get", "pods"))
    late = ask("GET", BOARD, at=case.target.machine.address)
    assert late.status == 502
    assert late.ended - late.sent >= 4
    log = ("--namespace=pm-entrance", "logs", "--selector=portkey-migrate.io/entrance")
    wait_for("the line in the log", lambda: "C after 20 retries" in case.source.kubectl(*log))
