"""Install tasks with the real Helm."""

import json
import shutil
from functools import partial
from http.server import SimpleHTTPRequestHandler

from tests.e2e import programs
from tests.e2e.case import CASES
from tests.e2e.shared_home import in_home
from tests.e2e.site.network import COMPUTER, run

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
