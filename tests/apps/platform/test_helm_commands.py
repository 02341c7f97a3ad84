"""What `migrate` derives from a command that installs a chart."""

from dataclasses import replace

import pytest

from portkey_migrate.commands.session.session import load_plan
from portkey_migrate.core.errors import RolledBack
from portkey_migrate.core.model import Task
from portkey_migrate.systems import helm


def parsed(line):
    return helm.installation(line.split())


@pytest.mark.parametrize(
    ("line", "has_repository"),
    [
        ("helm upgrade --install a chart --repo https://charts.example --version 1.0", True),
        ("/opt/helm --kube-context {target} upgrade -i -n apps --timeout 5m a --wait known/chart -f values.yaml", True),
        ("helm install a oci://registry.example/charts/chart --version=1.0", True),
        ("helm upgrade --install a {repo}/system/chart --dependency-update", False),
        ("helm upgrade --install a ./chart-1.0.tgz", False),
    ],
)
def test_installation_is_recognized_wherever_its_options_stand(line, has_repository):
    assert (parsed(line).release, parsed(line).has_repository) == ("a", has_repository)


@pytest.mark.parametrize("line", ["helm uninstall a", "helm upgrade a chart --dry-run=server", "sh -c helm", "helm install chart --generate-name"])
def test_other_commands_are_left_alone(line):
    assert parsed(line) is None


def test_each_derived_command_gets_only_its_own_options():
    found = parsed("helm upgrade -i a chart --repo=https://c.test --version 1.0 -napps -f v.yaml --post-renderer run --kube-context {target} --wait")
    assert " ".join(found.pull("/d")) == "helm pull chart --repo=https://c.test --version 1.0 --destination /d"
    assert " ".join(found.template("/c.tgz", "")).startswith("helm template a /c.tgz -napps -f v.yaml --api-versions")
    assert " ".join(found.from_archive("/c.tgz")) == "helm upgrade a /c.tgz -i -napps -f v.yaml --post-renderer run --kube-context {target} --wait"
    assert " ".join(found.history()) == "helm history a --max 1 --output json -napps --kube-context {target}"


def test_another_version_or_repository_is_another_archive():
    origins = [("a.example", "1"), ("a.example", "2"), ("b.example", "1"), ("a.example", "../1")]
    archives = {parsed(f"helm install a chart --repo https://{host} --version {version}").archive for host, version in origins}
    assert len(archives) == len(origins)
    assert not any("/" in archive for archive in archives)


def test_shipped_plan_pins_and_downloads_its_charts_before_a_machine_stops(repo):
    plan = load_plan(repo)
    charts = [found for task in plan.tasks.values() for found in helm.installations(task.commands.run)]
    assert {bool(chart.version) for chart in charts if chart.has_repository} == {True}
    assert plan.subjects().index("task/download-charts") < plan.subjects().index("node/metal2")


@pytest.mark.parametrize(("failures", "succeeds"), [(2, True), (100, False)])
def test_download_is_tried_three_times_if_its_connection_fails(console, failures, succeeds):
    console.other_tasks, console.task = [console.task], Task("download-charts", "download-charts")
    console.machine.events = ["disconnected"] * failures
    assert isinstance(console.advance(), RolledBack) != succeeds
    assert [words[1] for words in console.machine.ran] == ["template"] * 3


@pytest.mark.parametrize(("is_installed", "downloads"), [(False, 2), (True, 0)])
def test_download_is_repeated_for_a_chart_that_the_plan_gets_later(console, is_installed, downloads):
    first = console.task
    later = replace(first, name="install-later")
    download = Task("download-charts", "download-charts")
    console.other_tasks = [first]
    console.task = download
    console.advance()
    assert "nothing to do" in str(console.advance().lines)

    console.other_tasks = [first, later, download]
    if is_installed:
        console.task = later
        assert console.advance().state == "done"
    console.task = download
    console.machine.ran.clear()
    for _ in range(2):
        assert console.advance().state == "done"
    assert [words[1] for words in console.machine.ran].count("template") == downloads
