"""Install tasks with the real Helm and the real sops."""

import base64
import json
import re
import shutil
from functools import partial
from http.server import SimpleHTTPRequestHandler

import pytest

from tests.e2e import programs, releases
from tests.e2e.case import CASES
from tests.e2e.judge.users import ask
from tests.e2e.shared_home import in_home
from tests.e2e.site import charts, platforms
from tests.e2e.site.network import COMPUTER, run
from tests.e2e.site.waiting import wait_for

TARGET = ["--namespace", "greeting", "--kube-context", "{target}"]
INSTALL = ["helm", "upgrade", "--install", "greeting", "greeting", "--repo", f"http://{COMPUTER}:8879", "--version", "1.0.0", "--create-namespace"]
TASK = {
    "task": "install-greeting",
    "run": [*INSTALL, "--values", "{plan}/values.json", *TARGET],
    "done": ["kubectl", "--context", "{target}", "--namespace", "greeting", "get", "secret/greeting"],
}


@in_home("tasks", "blog.yaml", users=False)
def test_chart_is_installed_from_its_download_and_a_failed_release_is_not_done(case, tmp_path):
    helm, repository = programs.find("helm"), tmp_path / "repository"
    repository.mkdir()
    server = case.site.serve(8879, partial(SimpleHTTPRequestHandler, directory=repository))
    case.edit("0-ready.yaml", {"do": [{"task": "download-charts"}, TASK]})

    def advance(task, status, **values):
        (case.folder / "values.json").write_text(json.dumps(values))
        return case.migrate(f"advance task {task}", status=status, answer=lambda _: "y")

    def release():
        history = run(helm, "history", "greeting", "--namespace=greeting", f"--kubeconfig={case.target.kubeconfig}", "--output=json")
        return [revision["status"] for revision in json.loads(history)]

    assert "404" in advance("download-charts", 6)
    run(helm, "package", CASES / "greeting", "--destination", repository)
    run(helm, "repo", "index", repository)
    assert "the value text is missing" in advance("download-charts", 6)
    advance("download-charts", 0, text="good evening", port=80)
    assert not [log for log in (case.folder / "state" / "runs").iterdir() if "good evening" in log.read_text()]
    shutil.rmtree(repository)

    # `done` succeeds from here on, because the Secret exists.
    assert "Invalid value" in advance("install-greeting", 7, text="good evening", port=99999)
    case.migrate("rollback task install-greeting -y")
    assert "Invalid value" in advance("install-greeting", 7, text="good evening", port=99999)
    advance("install-greeting", 0, text="good evening", port=80)
    assert release()[2:] == ["deployed"]
    server.shutdown()
    server.server_close()


@pytest.mark.for_releases
def test_release_is_compared_with_k3s_and_keeps_its_password(case, tmp_path, planner_with_charts):
    """The owner has changed a Secret of the chart, has that value in an encrypted file, and has added a route with an allow list."""
    source, target = case.source, case.target
    charts.package(tmp_path, {"cert-manager": "1.2.3"}, **{"cert-manager": (CASES / "chart-with-a-password.yaml").read_text})
    server = charts.serve(case.site, tmp_path, {})
    case.cleanups.callback(server.server_close)
    case.cleanups.callback(server.shutdown)
    definitions = [f"crd/{found['metadata']['name']}" for found in platforms.definitions("cert-manager")]
    for cluster in case.clusters:
        case.cleanups.callback(cluster.kubectl, "delete", "--ignore-not-found", *definitions)
    releases.helm(source, "install", "certs", tmp_path / "cert-manager", "--namespace=edge", "--create-namespace", "--set=token=old")
    source.kubectl("patch", "secret/certs", "--namespace=edge", '--patch={"stringData": {"token": "canary-of-the-file"}}')
    case.apply("beside-a-chart.yaml")
    source.wait_for_workloads("edge")
    case.planner = planner_with_charts
    case.init()
    charts.use_in_plan(case.folder)

    def advance(task, status=0):
        return case.migrate(f"advance task {task}", status=status, answer=lambda _: "y")

    screens = [advance("download-charts", 3)]
    assert "releases-are-as-on-k3s: install-cert-manager would differ from K3s: Secret/certs (data.token)" in screens[-1]

    key = tmp_path / "age.txt"
    run(programs.find("age-keygen"), "-o", key)
    (tmp_path / "plain.yaml").write_text("token: canary-of-the-file\n")
    recipient = re.search(r"age1\w+", key.read_text())[0]
    (case.folder / "private.yaml").write_text(run(programs.find("sops"), "--encrypt", f"--age={recipient}", tmp_path / "plain.yaml"))
    phase = case.folder / "phases/1-platform.yaml"
    phase.write_text(re.sub(r"( +)- k3s:release/edge/certs\n", r"\g<0>\1- --values\n\1- '{plan}/private.yaml'\n", phase.read_text()))
    assert "`sops` is not installed" in advance("download-charts", 6)
    case.environment["PATH"] += f":{programs.find('sops').parent}"
    assert "sops says: Failed to get the data key" in advance("download-charts", 6)
    case.environment["SOPS_AGE_KEY_FILE"] = str(key)
    screens += map(advance, ("download-charts", "install-cert-manager", "copy-platform-settings"))

    secret = "/api/v1/namespaces/edge/secrets/certs"
    assert target.get(secret)["data"] == source.get(secret)["data"]
    password = base64.b64decode(source.get(secret)["data"]["password"]).decode()
    case.site.set_addresses(["certs.home.arpa", "closed.home.arpa"], target.machine.address)
    wait_for("the page of the component with the password of K3s", lambda: password in str(ask("GET", "http://certs.home.arpa/").content))
    assert ask("GET", "http://closed.home.arpa/").status == 403
    assert target.get("/api/v1/namespaces/edge/configmaps/dashboard")["data"] == {"house.json": "{}"}
    written = "".join(path.read_text(errors="replace") for path in case.folder.rglob("*") if path.is_file())
    assert [text for text in ("canary-of-the-file", password) if text in written + "".join(screens)] == []
