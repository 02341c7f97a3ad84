"""On K3s, a NetworkPolicy rejects the API server once the Pods of an app are on another node."""

from contextlib import ExitStack

import pytest

from tests.e2e.site.policies import Enforcer
from tests.e2e.site.waiting import wait_for

BLOG = "http://blog.home.arpa/"
TAINT = "home.arpa/full=yes:PreferNoSchedule"


@pytest.fixture
def blog_beside_an_agent(machine, case, enforced_policies):
    """The app runs on the server of K3s, and each new Pod on its agent."""
    k3s = case.source
    case.deploy("blog.yaml", "only-traefik.yaml")
    with ExitStack() as stack:
        agent = k3s.add_node(machine)
        stack.callback(k3s.nodes.remove, agent)
        stack.callback(k3s.kubectl, "delete", "node", machine.name)
        stack.callback(agent.stop)
        agent.start()
        wait_for("the agent", lambda: k3s.kubectl("wait", "--for=condition=Ready", f"node/{machine.name}"))
        stack.callback(Enforcer(k3s, machine).stop)
        stack.callback(k3s.kubectl, "drain", machine.name, "--grace-period=1", "--ignore-daemonsets", "--delete-emptydir-data", "--disable-eviction")
        k3s.kubectl("taint", "node", "attic", TAINT)
        stack.callback(k3s.kubectl, "taint", "node", "attic", f"{TAINT}-")
        stack.callback(case.stop_users)
        yield case


def checks_that_were_rejected(case):
    rows = []
    for entry in case.json("history app blog")["entries"]:
        rows += entry["transition"]["rows"] if entry["transition"] else []
    return {row["name"] for row in rows if row["answer"].get("verdict") == "warn" and "connection refused" in row["answer"]["why"]}


def test_app_moves_and_returns_although_its_policy_rejects_the_api_server(blog_beside_an_agent):
    case = blog_beside_an_agent
    case.init_as_written()
    case.migrate("advance app blog --to protected -y")
    assert case.served_by(BLOG) == "cellar"
    case.migrate("rollback app blog --to planned -y")
    assert case.served_by(BLOG) == "shed"
    assert {"app-answers-publicly", "source-answers"} <= checks_that_were_rejected(case)
    assert case.faults() == []
