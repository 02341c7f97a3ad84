"""The plugin of pytest that records passes, and leaves them out with SKIP_PASSED: `pytest -p tests.passes.plugin --suite=NAME`."""

import os
from collections import defaultdict

import pytest

from tests.passes.record import REPOSITORY, Run


def pytest_addoption(parser):
    parser.addoption("--suite", help="the name under which tests/e2e/passes.json records this run")


def pytest_configure(config):
    network = os.environ.get("NETWORK", "") if config.getoption("suite") == "clusters" else ""
    suite = "clusters/kube-proxy" if network == "kube-proxy" else config.getoption("suite")
    config.pluginmanager.register(Recorder(Run.of(suite), is_worker=hasattr(config, "workerinput")))


def name_of(nodeid):
    """Without the group, which xdist appends after an `@`, and without the place of the checkout, which a parameter can have."""
    nodeid = nodeid.replace(f"{REPOSITORY}/", "")
    name, at, group = nodeid.rpartition("@")
    return name if at and "]" not in group else nodeid


def _is_whole(item):
    """Some tests on clusters repeat less unless they run for a release. Benchmarks are no part of a suite."""
    is_shortened = not os.environ.get("RELEASE") and not {"IS_RELEASE", "repetitions"}.isdisjoint(vars(item.module))
    return item.path.name.startswith("test_") and not is_shortened


class Recorder:
    def __init__(self, run, *, is_worker):
        self._run = run
        self._is_worker = is_worker
        self._reports = defaultdict(list)
        self._skipped = 0

    @pytest.hookimpl(tryfirst=True)
    def pytest_collection_modifyitems(self, config, items):
        passed = {item for item in items if self._run.skips(name_of(item.nodeid))}
        self._skipped = len(passed)
        config.hook.pytest_deselected(items=list(passed))
        items[:] = [item for item in items if item not in passed]

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self, item):
        report = yield
        report.is_whole = _is_whole(item)  # xdist sends this attribute along
        return report

    def pytest_runtest_logreport(self, report):
        if self._is_worker:
            return
        reports = self._reports[report.nodeid]
        reports.append(report)
        if report.failed:
            self._run.record(name_of(report.nodeid), 0, has_passed=False)
        elif report.when == "teardown" and report.is_whole and all(one.passed for one in reports):
            self._run.record(name_of(report.nodeid), sum(one.duration for one in reports), has_passed=True)

    def pytest_sessionfinish(self, session):
        if session.exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED and self._run.passed:
            session.exitstatus = pytest.ExitCode.OK

    def pytest_terminal_summary(self, terminalreporter):
        if summary := self._run.summary(self._skipped):
            terminalreporter.line(summary)
