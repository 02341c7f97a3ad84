"""The end of a container's log is returned without secrets."""

import base64
import time
from typing import Any

import pytest

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import Ref
from portkey_migrate.inspection.workloads.pod_problems import log_excerpts
from portkey_migrate.systems.kube.secret import masked_text
from tests.support.journals import EMPTY_PLAN
from tests.systems.api_servers import Api, error_reply, reply

LOG, SECRETS = "/api/v1/namespaces/a/pods/web-1/log", "/api/v1/namespaces/a/secrets"
WORKLOAD = Ref("target", "Deployment", "a", "web")


def encoded(value: str) -> str:
    return base64.b64encode(value.encode()).decode()


def masked(text: str, *values: str) -> str:
    return masked_text(text, [{"data": {str(n): encoded(value) for n, value in enumerate(values)}}])


@pytest.mark.parametrize(
    ("value", "text", "shown"),
    [
        ("correct horse", "login correct horse failed", "login *** failed"),
        ("correct horse\n", "login correct horse failed", "login *** failed"),
        ("correct horse", f"got {encoded('correct horse')}.", "got ***."),
        ("correct horses", f"got {encoded('correct horses').rstrip('=')}.", "got ***."),
        ("a.*b", "a.*b and axxb", "*** and axxb"),
        ("db", "connect to db, dbname x", "connect to ***, dbname x"),
        ("first line\nsecond line", "read second line", "read ***"),
        ("user: anna\npassword: 'hunter2'\n", "hunter2 was refused", "*** was refused"),
        ("postgres://anna:hunter2@db/app", "hunter2 was refused", "*** was refused"),
    ],
)
def test_values_of_secrets_are_masked(value: str, text: str, shown: str) -> None:
    """Also single lines of them, and their base64 forms."""
    assert masked(text, value) == shown


def test_value_that_contains_another_one_is_masked_completely() -> None:
    assert masked("abcd-efgh", "abcd", "abcd-efgh") == "***"


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("password=x1 rest", "password=*** rest"),
        ("DB_PASSWORD: 'x 1' rest", "DB_PASSWORD: *** rest"),
        ('{"apiToken": "x \\" 1", "n": 2}', '{"apiToken": ***, "n": 2}'),
        ('{\\"token\\": \\"x1\\"}', '{\\"token\\": ***}'),
        ("token=x1", "token=***"),
        ("Authorization: Bearer x1 rest", "Authorization: *** rest"),
        ("sent Bearer x1", "sent Bearer ***"),
        ("open https://anna:x@1@host/path", "open https://***@host/path"),
        ("open https://host/path", "open https://host/path"),
        ("the password is wrong", "the password is wrong"),
    ],
)
def test_credentials_are_masked_without_a_secret(text: str, shown: str) -> None:
    assert masked(text) == shown


def test_masking_takes_little_time_for_any_text() -> None:
    """Users are down while the log is read, and the app decides what is in it."""
    began = time.monotonic()
    for text in ('password="' + "\\" * 5000, "token" * 1000, "eyJ" * 1600, "://" * 1600, "password:" + " " * 4900):
        masked(text)
    assert time.monotonic() - began < 5.0


def view(api: Api) -> Context:
    systems: Any = {"target": api.kube("target")}
    unused: Any = None
    return Context("app/a", "", api.clock, systems, unused, unused, plan=EMPTY_PLAN, migration=NothingBegun())


def pod(**status: Any) -> dict[str, Any]:
    return {"metadata": {"name": "web-1"}, "spec": {}, "status": {"containerStatuses": [{"name": "web", "ready": False, **status}]}}


RUNNING = pod(state={"running": {"startedAt": "t"}})


def test_last_lines_of_a_restarted_container_are_read_from_both_runs(api: Api) -> None:
    api.on("GET", SECRETS, reply(200, {"items": [{"data": {"k": encoded("hunter2")}}]}))
    api.on("GET", LOG, reply(200, "old hunter2\n"), reply(200, "".join(f"line {n} hunter2\n" for n in range(9))))
    restarted = pod(state={"running": {"startedAt": "t"}}, lastState={"terminated": {"exitCode": 1}})
    before, now = log_excerpts(view(api), WORKLOAD, [restarted])
    assert (before.title, before.lines) == ("container web before its last restart", ("old ***",))
    assert (now.title, now.lines) == ("container web", tuple(f"line {n} ***" for n in range(4, 9)))
    queries = [request.query for request in api.requests if request.path == LOG]
    assert queries == [f"container=web&tailLines=5&limitBytes=100000{previous}" for previous in ("&previous=true", "")]
    assert {request.query for request in api.requests if request.path == SECRETS} == {"fieldSelector=type%21%3Dhelm.sh%2Frelease.v1"}


def test_cut_and_very_long_lines_are_left_out(api: Api) -> None:
    """The rest of a secret in a cut line would not be recognized."""
    api.on("GET", SECRETS, reply(200, {"items": []}))
    api.on("GET", LOG, reply(200, "x" * 6000 + "\nshort\n" + "hunter2 " * 12000))
    (excerpt,) = log_excerpts(view(api), WORKLOAD, [RUNNING])
    assert excerpt.lines == ("(a line of 6000 characters)", "short")


def test_container_that_never_ran_has_no_log(api: Api) -> None:
    assert log_excerpts(view(api), WORKLOAD, [pod(state={"waiting": {"reason": "ImagePullBackOff"}})]) == []
    assert api.requests == []


def test_missing_permission_is_reported_with_the_command(api: Api) -> None:
    api.on("GET", LOG, error_reply(403, "Forbidden", "no"))
    (excerpt,) = log_excerpts(view(api), WORKLOAD, [RUNNING])
    assert (excerpt.title, excerpt.lines) == ("container web: not shown, because the role does not allow `get pods/log`", ())
    assert excerpt.command.endswith("-n a logs web-1 -c web --tail=5")


def test_log_is_not_shown_if_the_secrets_cannot_be_read(api: Api) -> None:
    """Their values could not be masked."""
    api.on("GET", LOG, reply(200, "hunter2\n"))
    api.on("GET", SECRETS, error_reply(403, "Forbidden", "no"))
    (excerpt,) = log_excerpts(view(api), WORKLOAD, [RUNNING])
    assert excerpt.lines == ()
    assert "the Secrets of its namespace could not be read" in excerpt.title


def test_log_does_not_delay_a_rollback_if_the_cluster_is_gone(api: Api, monkeypatch: pytest.MonkeyPatch) -> None:
    """The request is not repeated."""
    context = view(api)

    def refuse(*_: Any, **__: Any) -> Any:
        raise Unreachable("the target cluster does not answer")

    monkeypatch.setattr(context.systems["target"], "get_once", refuse)
    (excerpt,) = log_excerpts(context, WORKLOAD, [RUNNING])
    assert excerpt.title == "container web: not shown, because the target cluster does not answer"
    assert api.clock.slept == []
