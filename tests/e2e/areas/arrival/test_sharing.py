"""Two apps share a namespace and a Secret, and still move and return one at a time, in any order."""

from tests.e2e.case import CASES
from tests.e2e.judge import Judge
from tests.e2e.site.waiting import wait_for

MEDIA = "/api/v1/namespaces/media"
SECRET = f"{MEDIA}/secrets/common"
POLICIES = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies"
URLS = {"films": "http://films.home.arpa/", "music": "http://music.home.arpa/"}


def deleted_pod_returns(cluster, app):
    def pods():
        return {pod["metadata"]["uid"] for pod in cluster.get(f"{MEDIA}/pods?labelSelector=app={app}")["items"]}

    before = pods()
    cluster.request("DELETE", f"{MEDIA}/pods?labelSelector=app={app}")
    wait_for(f"a new Pod of {app}", lambda: pods() - before)


def test_apps_of_one_namespace_move_and_return_in_mixed_order(case):
    source, target = case.source, case.target
    source.kubectl("apply", f"--filename={CASES / 'media.yaml'}")
    source.wait_for_workloads("media")
    for app in URLS:
        case.site.set_address(f"{app}.home.arpa", source.machine.address)
    case.judge = Judge({url: app for app, url in URLS.items()})
    case.init_as_written()

    def servers():
        return [case.served_by(url) for url in URLS.values()]

    case.migrate("advance app films --to protected -y")
    assert servers() == ["cellar", "attic"]
    deleted_pod_returns(source, "indexer")
    refused = source.request("POST", f"{MEDIA}/pods?dryRun=All", pod_with_claim("films"))
    assert "`migrate` blocks the Pods of app films" in refused.text
    assert source.request("POST", f"{MEDIA}/pods?dryRun=All", pod_with_claim("music")).ok

    case.kill_in_downtime("advance app music --to protected -y", "scale-to-0:source")
    case.migrate("advance app music --to protected -y")
    assert servers() == ["cellar", "cellar"]

    secret = target.get(SECRET)["metadata"]["uid"]
    case.migrate("rollback app films --to planned -y")  # its move has created the namespace and the Secret
    assert servers() == ["attic", "cellar"]
    assert target.get(SECRET)["metadata"]["uid"] == secret
    assert target.get(f"{MEDIA}/resourcequotas")["items"] == []

    case.migrate("rollback app music --to planned -y")
    assert servers() == ["attic", "attic"]
    wait_for("the deletion of the namespace", lambda: not target.request("GET", MEDIA).ok)
    assert [cluster.get(POLICIES)["items"] for cluster in (source, target)] == [[], []]
    assert [*source.get(MEDIA)["metadata"]["labels"]] == ["kubernetes.io/metadata.name"]
    assert case.faults() == []


def pod_with_claim(claim):
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": claim}}]
    return {"metadata": {"name": "shell"}, "spec": {"containers": [{"name": "shell", "image": "busybox"}], "volumes": volumes}}
