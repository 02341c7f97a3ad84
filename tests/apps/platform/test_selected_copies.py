"""The copies of the `seed-*` tasks and of `copies` have the same record as those of the platform, also if an earlier release has made them."""

from contextlib import contextmanager

import pytest

from portkey_migrate.apps.platform.copy import checks
from portkey_migrate.apps.platform.seed import SeedObject, SeedSecret
from portkey_migrate.apps.secrets.steps import CopySecret, is_replaced
from portkey_migrate.core.model import CLUSTERS, Ref, Task
from portkey_migrate.core.model.results import ok
from tests.apps.platform.clusters import Cluster

PASSWORDS = ("Secret", "global-secrets", "passwords")
SETTINGS = ("ConfigMap", "mail", "settings")
DEFINITION = ("CustomResourceDefinition", "", "boxes.mail.example")
ISSUED = {"annotations": {"cert-manager.io/certificate-name": "tls"}}


@pytest.fixture(autouse=True)
def clusters(console, monkeypatch):
    monkeypatch.setattr(checks, "subject_of_the_platform", lambda _: "phase/end")
    source = Cluster(console.clock, side="source")
    console.clusters = {"source": source, "target": Cluster(console.clock, source=source)}
    console.task = Task("seed-global-secrets", "seed-global-secrets")
    source.put(*PASSWORDS, data={"db": "hmac:1"}, type="Opaque")
    source.put(*SETTINGS, data={"db": "1"})


def name_in_copies(console, key):
    console.task = Task("more", "copy-settings", copies=("/".join(key),))


def change(console, key, *sides):
    for side in sides:
        console.clusters[side].get(*key)["data"] = {"db": f"hmac:{side}"}


def ask(console, question):
    return console.run(lambda transitions: question(transitions.subjects.context(transitions.subjects.find(f"task/{console.task.name}"))))


def before_k3s_ends(console):
    return ask(console, lambda context: [*checks.changes_since_the_copy(context)])


@contextmanager
def recording_as(release):
    """0.5.0 has recorded a digest of all fields of both objects, and the first releases nothing."""

    def verify(step, _change, context):
        content = {side: context.systems[side].digest(*step.key, ()) for side in CLUSTERS}
        return ok(content=content, healthy=[]) if release == "0.5.0" else ok()

    with pytest.MonkeyPatch.context() as patch:
        for step in (SeedSecret, SeedObject) if release != "today" else ():
            patch.setattr(step, "verify", verify)
        yield


@pytest.mark.parametrize("release", ["today", "0.5.0"])
@pytest.mark.parametrize("key", [PASSWORDS, SETTINGS])
def test_copy_that_only_k3s_has_changed_blocks_until_its_task_is_repeated(console, release, key):
    name_in_copies(console, key)
    with recording_as(release):
        console.advance()
    assert before_k3s_ends(console) == []
    change(console, key, "source")
    [result] = before_k3s_ends(console)
    assert (result.verdict, result.message) == ("block", f"since task more ran, K3s has changed {'/'.join(key)}")
    assert "migrate advance task more" in result.fix
    console.advance()
    assert (before_k3s_ends(console), console.clusters["target"].get(*key)["data"]) == ([], {"db": "hmac:source"})


@pytest.mark.parametrize(("release", "sides"), [("today", CLUSTERS), ("0.5.0", CLUSTERS), ("0.1.0", ["source"]), ("0.1.0", ["target"])])
def test_copy_that_talos_may_have_changed_is_not_replaced_and_blocks_until_it_is_equal(console, release, sides):
    with recording_as(release):
        console.advance()
    change(console, PASSWORDS, *sides)
    assert "nothing to do" in str(console.advance().lines)
    [result] = before_k3s_ends(console)
    assert (result.verdict, "--patch-file=/dev/stdin" in result.fix) == ("block", True)
    console.clusters["target"].get(*PASSWORDS)["data"] = console.clusters["source"].get(*PASSWORDS)["data"]
    assert before_k3s_ends(console) == []


def test_definition_without_a_record_keeps_what_a_chart_has_made_of_it(console):
    console.clusters["source"].put(*DEFINITION, spec={"version": 1})
    name_in_copies(console, DEFINITION)
    with recording_as("0.1.0"):
        console.advance()
    console.clusters["target"].get(*DEFINITION)["spec"] = {"version": 2}
    assert before_k3s_ends(console) == []
    console.rollback()
    console.advance()
    assert console.clusters["target"].get(*DEFINITION)["spec"] == {"version": 2}


@pytest.mark.parametrize(("is_authority", "results"), [({}, 0), ({"isAuthority": True}, 1)])
def test_renewed_certificate_goes_to_talos_with_its_app_and_only_a_ca_blocks(console, is_authority, results):
    key = ("Secret", "mail", "tls")
    console.clusters["source"].put(*key, data={"db": "hmac:1"}, type="kubernetes.io/tls", metadata=ISSUED, **is_authority)
    console.task = Task("seed-tls-secrets", "seed-tls-secrets")
    console.advance()
    change(console, key, "source")
    assert ask(console, lambda context: is_replaced(console.clusters["source"].get(*key), context))
    assert len(before_k3s_ends(console)) == results


def test_interrupted_step_of_an_earlier_release_sends_the_change_that_it_has_recorded(console):
    """Beside a digest of the content, its HMACs would be sent as the values."""
    target = console.clusters["target"]
    target.put("Namespace", "", "global-secrets")
    recorded = []

    def first_change(step, observed, context):
        recorded.append(CopySecret(step.namespace, step.secret).first_change(observed, context))
        target.faults[target.sends] = "kill-before"
        return recorded[0]

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(SeedSecret, "first_change", first_change)
        assert console.advance() is None
    assert console.advance().state == "done"
    assert target.get(*PASSWORDS)["copy-of"] == recorded[0].sent_only["copy-of"]  # the fake removes it only beside a digest
    assert console.rollback().state == "todo"
    assert Ref("target", *PASSWORDS) in target.objects


def test_misspelled_entry_of_copies_is_refused(console):
    name_in_copies(console, ("ConfigMap", "mail", "setings"))
    assert "ConfigMap/mail/setings is not on K3s" in console.advance().what


def test_repetition_does_not_bring_back_a_deleted_copy(console):
    console.advance()
    del console.clusters["target"].objects[Ref("target", *PASSWORDS)]
    console.clusters["source"].put("Secret", "global-secrets", "newer", data={"db": "hmac:2"})
    console.advance()
    assert {ref.name for ref in console.clusters["target"].objects if ref.kind == "Secret"} == {"newer"}


def test_journal_gets_no_value_of_a_config_map(console):
    console.clusters["source"].put(*SETTINGS, data={"db": "hunter2"})
    name_in_copies(console, SETTINGS)
    console.advance()
    assert "hunter2" not in ask(console, lambda context: str(context.migration.sent_rows("task")))
