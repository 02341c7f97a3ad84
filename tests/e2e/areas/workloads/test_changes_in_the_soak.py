"""The owner of an app without GitOps applies its manifest to Talos during the soak."""

import base64
import hashlib
import time

from tests.e2e.case import CASES
from tests.e2e.judge.users import ask
from tests.e2e.shared_home import in_home
from tests.e2e.site.waiting import wait_for

DEPLOYMENT = "/apis/apps/v1/namespaces/budget/deployments/budget"
WRONG = 9


def hashed(password):
    """As `htpasswd -s` writes it."""
    return base64.b64encode(hashlib.sha1(password.encode(), usedforsecurity=False).digest()).decode()


def is_admitted_by_k3s(case, password):
    return ask("GET", f"http://lodger:{password}@budget.home.arpa/", at=case.source.machine.address).status == 200


@in_home("soak", "budget.yaml", users=False)
def test_apply_has_one_writer_and_its_new_password_reaches_the_ingress_of_k3s(case):
    case.addresses_of_ingresses(["budget"])
    case.start_users({"http://me:secret@budget.home.arpa/": "budget"})
    case.migrate("advance app budget --to protected -y")
    assert case.faults() == []

    began = time.time()
    case.target.kubectl("apply", "--filename=-", stdin=(CASES / "budget.yaml").read_text().replace(hashed("old"), hashed("new")))
    case.target.kubectl("rollout", "status", "--namespace=budget", "deployment/budget", "--timeout=180s")
    case.judge.wait_until_served({"budget"})
    case.excused_outages.append((began, time.time() + 2))

    assert "@" not in case.target.get(DEPLOYMENT)["spec"]["template"]["spec"]["containers"][0]["image"]
    assert is_admitted_by_k3s(case, "old")
    assert "Secret budget/logins has changed on Talos" in case.migrate("guard", status=WRONG)

    case.migrate("refresh -y")

    wait_for("the new password", lambda: is_admitted_by_k3s(case, "new"))
    assert not is_admitted_by_k3s(case, "old")
    case.migrate("guard")
    case.migrate("rollback app budget -y")
    assert is_admitted_by_k3s(case, "new")
    assert case.faults() == []
