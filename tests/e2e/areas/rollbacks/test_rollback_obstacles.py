"""What would stop a rollback in its downtime is refused while the app serves, and the remedies work."""

import json
import re
import shlex

from tests.e2e.case import CASES
from tests.e2e.shared_home import in_home
from tests.e2e.site.waiting import wait_for

ROLLBACK = "rollback app chores -y"
SETTINGS = ("secret generic login --from-literal=TOKEN=first", "configmap theme --from-literal=COLOUR=blue", "serviceaccount chores")
POD = {
    "containers": [
        {"name": "work", "image": "registry.example/worker:1", "volumeMounts": [{"name": "data", "mountPath": "/data", "readOnly": True}]}
    ],
    "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "chores"}}],
    "terminationGracePeriodSeconds": 1,
}
JOB = {"template": {"spec": {**POD, "restartPolicy": "Never"}}}
WORKER = {"selector": {"matchLabels": {"job": "worker"}}, "template": {"metadata": {"labels": {"job": "worker"}}, "spec": POD}}


def kubectl(cluster, words, stdin=None):
    return cluster.kubectl("--namespace=chores", *shlex.split(words), stdin=stdin)


def create(cluster, version, kind, name, spec):
    kubectl(cluster, "create --filename=-", json.dumps({"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec}))


def app_with_settings(case):
    reads = "        envFrom: [{secretRef: {name: login}}, {configMapRef: {name: theme}}]\n      serviceAccountName: chores\n      volumes:"
    kubectl(case.source, "create namespace chores")
    for setting in SETTINGS:
        kubectl(case.source, f"create {setting}")
    kubectl(case.source, "apply --filename=-", (CASES / "notes.yaml").read_text().replace("notes", "chores").replace("      volumes:", reads))


@in_home("changes", app_with_settings)
def test_rollback_is_refused_before_the_downtime_until_each_obstacle_is_gone(case):
    k3s, talos = case.clusters
    case.migrate("advance app chores --to protected -y")

    create(talos, "apps/v1", "Deployment", "worker", WORKER)
    create(talos, "batch/v1", "CronJob", "report", {"schedule": "0 0 29 2 *", "jobTemplate": {"spec": JOB}})
    create(k3s, "batch/v1", "Job", "repair", JOB)
    kubectl(k3s, "delete secret/login configmap/theme serviceaccount/chores")
    kubectl(k3s, "taint node attic retired:NoSchedule")
    try:
        said = case.migrate(ROLLBACK, status=3)
    finally:
        kubectl(k3s, "taint node attic retired-")
    for words in ("Secret login", "ConfigMap theme", 'serviceaccount "chores" not found', "attic (taint retired)"):
        assert words in said
    for cluster, remedy in ((talos, r"scale deployment/worker \S+"), (talos, r"patch cronjob/report -p \S+"), (k3s, "delete job/repair")):
        kubectl(cluster, re.search(remedy, said)[0])
    for setting in SETTINGS:
        kubectl(k3s, f"create {setting}")

    kubectl(k3s, "create quota small --hard=pods=1")
    wait_for("the status of the quota", lambda: kubectl(k3s, "get quota small --output=jsonpath={.status.used}"))
    assert "exceeded quota: small" in case.migrate(ROLLBACK, status=3)
    kubectl(k3s, "delete quota small")
    assert case.served_by("http://chores.home.arpa/") == "cellar"

    case.migrate(ROLLBACK)

    assert case.served_by("http://chores.home.arpa/") == "attic"
    assert case.faults() == []
