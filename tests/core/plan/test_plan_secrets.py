"""A secret in a plan is refused, wherever it is. The error does not show it."""

import base64
from collections.abc import Callable, Mapping

import pytest

from portkey_migrate.core.plan import rules, secrets
from portkey_migrate.core.plan.loader import load
from portkey_migrate.systems.kube.secret import masked_text
from tests.core.plan.conftest import FILES, NAMES

Files = Mapping[str, str | bytes | None]
Faults = Callable[[Files], list[str]]

CANARY = "s3cr3t-CANARY-hunter2"
TOKEN = "0f0e0d0c-0b0a-4000-8000-c0ffee112233"
PLACES = {
    "a key of an app": f"apps:\n  alpha: {{method: stateless, password: {CANARY}}}\n  beta: {{method: stateless}}\n",
    "a key in camel case": f"apps:\n  alpha: {{method: stateless, restToken: {CANARY}}}\n  beta: {{method: stateless}}\n",
    "an upper case key": f"apps:\n  alpha: {{method: stateless, API_KEY: {CANARY}}}\n  beta: {{method: stateless}}\n",
    "a mapping below such a key": f"apps:\n  alpha: {{method: stateless, secret: {{value: {CANARY}}}}}\n  beta: {{method: stateless}}\n",
    "a state of a need": f"apps:\n  alpha: {{method: stateless}}\n  beta: {{method: stateless, needs: {{token: {CANARY}}}}}\n",
    "a text": f'apps:\n  alpha: {{method: stateless, tell: "password: {CANARY}"}}\n  beta: {{method: stateless}}\n',
    "a comment": f"# Authorization: Bearer {CANARY}\napps:\n  alpha: {{method: stateless}}\n  beta: {{method: stateless}}\n",
    "a token of Proxmox": f"apps:\n  alpha: {{method: stateless, outage: 'PVEAPIToken=root@pam!m={CANARY}'}}\n  beta: {{method: stateless}}\n",
    "a bearer": f"apps:\n  alpha: {{method: stateless, http: 'Bearer {CANARY}'}}\n  beta: {{method: stateless}}\n",
    "a key itself": f"apps:\n  alpha: {{method: stateless, 'PVEAPIToken={CANARY}': x}}\n  beta: {{method: stateless}}\n",
    "a URL": f"apps:\n  alpha: {{method: stateless, http: 'https://me:{CANARY}@pve'}}\n  beta: {{method: stateless}}\n",
    "broken YAML": f"apps:\n  alpha: {{method: stateless, password: *{CANARY}}}\n",
}


@pytest.mark.parametrize("place", PLACES)
def test_secret_is_refused_and_not_shown(place: str, faults: Faults) -> None:
    messages = faults({"apps.yaml": PLACES[place]})
    assert messages
    assert not any(CANARY in line for line in messages)
    if place != "broken YAML":
        assert any("a secret in plain text" in line for line in messages)


def test_position_of_a_secret_is_reported(faults: Faults) -> None:
    """The operator has to remove the secret and to replace it with a new one."""
    assert faults({"apps.yaml": PLACES["a key of an app"]}) == [
        "phases/apps.yaml:2:30: apps.alpha.password: a secret in plain text; remove it, and replace the secret if this file is in Git"
    ]


@pytest.mark.parametrize(
    "text",
    [
        f"root@pam!migrate={TOKEN}",
        "-----BEGIN RSA PRIVATE KEY-----",
        "eyJhbGciOiJSUzI1NiJ9.eyJpc3MiOiJrdWJlcm5ldGVz.c2lnbmF0dXJl",
        "ghp_" + "a1B2" * 9,
        "github_pat_" + "a1b2" * 9,
        "AKIA" + "ABCD1234" * 2,
        base64.b64encode(bytes(range(40))).decode(),
        "hooks/Team/x7Kq2LmP9vRt4WzY8bNc3DfG6hJs",
    ],
)
def test_secret_is_recognized_by_its_format(text: str) -> None:
    """These are tokens of the systems that `migrate` uses, and any base64 text."""
    assert secrets.has_secret(f"x {text} y")
    assert text not in secrets.hide(f"x {text} y")


@pytest.mark.parametrize(
    "text",
    [
        "sha256:9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08",
        "7c1e2f3a-0000-4000-8000-0123456789ab",
        "Passwords stay readable in the phone app; saving waits about 3 minutes.",
        "https://192.168.0.2:8006",
        "target-repository-is-its-own-and-so-on-and-so-forth",
        "PersistentVolumeClaim/media/data-postgres-0",
        "nas:/volume1/K3s/Media/pvc-0b5ad4d2-3a1c-4c4e-9d7c-1f2e3a4b5c6d",
    ],
)
def test_other_text_is_not_taken_for_a_secret(text: str) -> None:
    """For example digests, UIDs, sentences, addresses and long names."""
    assert not secrets.has_secret(text)


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("password", True),
        ("db_password", True),
        ("clientSecret", True),
        ("api-key", True),
        ("tokens", False),
        ("compass", False),
        ("keyboard", False),
        ("secrets-are-equal", False),
    ],
)
def test_secret_is_recognized_by_the_last_word_of_its_key(name: str, *, expected: bool) -> None:
    assert secrets.is_secret_key(name) is expected


LIKELY = [
    "DB_PASSWORD=example-word",
    "PGPASSWORD=example-word",
    '{"password": "example-word"}',
    '{"1token": "example-word"}',
    "Authorization: Basic example-word",
    "Cookie: a=1; id=example-word",
]


@pytest.mark.parametrize("text", [*LIKELY, "ghp_exampleword", "hvs.example-word", "AGE-SECRET-KEY-1exampleword", "AKIAexample123456789"])
def test_logs_messages_and_git_have_the_same_filter(text):
    assert "example" not in secrets.hide(text)
    assert masked_text(text, ()) == secrets.hide(text)
    assert secrets.looks_secret({"args": [text]})


@pytest.mark.parametrize("line", [*(f"tell: '{text}'" for text in LIKELY), "# password: example-word"])
def test_likely_secret_in_a_plan_only_warns(line, write):
    plan = load(write({"apps.yaml": f"{FILES['apps.yaml']}    {line}\n"}), NAMES)
    (warning,) = map(str, rules.lint(plan))
    assert warning.startswith("phases/apps.yaml:9: plan-has-no-secrets: ")
    assert "example" not in warning


@pytest.mark.parametrize(
    "text",
    [
        "external-secrets:v0.9.1",
        "ssh://git@host/home",
        "with basic authentication",
        "DB_PASSWORD=$WORD",
        "auth.existingSecret=name",
        '"1password": "carry"',
        "onepassword: carry",
    ],
)
def test_names_and_references_may_go_into_git(text):
    assert not secrets.looks_secret([text])


def test_public_key_does_not_excuse_its_neighbours():
    element = {"path": "aB3x" * 10}
    assert not secrets.looks_secret([element], ["path"])
    assert secrets.looks_secret([{**element, "password": "word"}], ["path"])


def test_overlapping_matches_leave_the_text_after_them():
    assert secrets.hide(f"token=ghp_{'a1' * 18} was refused") == "token=*** was refused"


@pytest.mark.parametrize("text", ["HelmRelease sealed-secrets: install failed", "external-secrets:v0.9.1", "sealed-secrets-controller: not ready"])
def test_words_after_the_name_of_an_operator_stay_readable(text):
    assert secrets.hide(f"{text}, sealed-secrets-key: example-word") == f"{text}, sealed-secrets-key: ***"
