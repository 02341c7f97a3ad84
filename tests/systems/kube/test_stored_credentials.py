"""The CA and the tokens of one cluster are found in each form in which people store them, and those of others are not."""

import base64
import json
import textwrap

import pytest

from portkey_migrate.lab.initial_objects import pem
from portkey_migrate.systems.kube.stored_credentials import StoredCredentials
from tests.support.tokens import CA, encoded, kubeconfig, root_ca, token

OWNERS_ROOT = pem("the root CA of the home")
SEARCH = StoredCredentials([{"metadata": {"uid": "ours"}}, {"metadata": {}}], [root_ca("default", CA + OWNERS_ROOT)])


@pytest.mark.parametrize(
    ("text", "kinds"),
    [
        (token("ours"), {"token"}),
        (token("ours", is_legacy=True), {"token"}),
        (f"Authorization: Bearer {token('ours')}\n", {"token"}),
        (f"token: {encoded(token('ours'))}\nother: 1", {"token"}),
        (CA, {"CA"}),
        (OWNERS_ROOT + CA, {"CA"}),
        (f"ca: |\n{textwrap.indent(CA, '  ')}", {"CA"}),
        (json.dumps({"ca": CA}), {"CA"}),
        (kubeconfig(login=token("ours")), {"CA", "token"}),
        (f"KUBECONFIG={encoded(kubeconfig(login=token('ours')))}", {"CA", "token"}),
        (base64.encodebytes(kubeconfig().encode()).decode(), {"CA"}),
        (kubeconfig(pem("another cluster"), token("theirs")), set()),
        (OWNERS_ROOT, set()),
        (token(None), set()),
        (f"a.eyJnot-json.b {'A' * 61} \u00e4", set()),
    ],
    ids=lambda value: "" if isinstance(value, str) else "+".join(sorted(value)),
)
def test_only_credentials_of_this_cluster_are_found(text, kinds):
    assert {found["kind"] for found in SEARCH.in_secret({"data": {"value": encoded(text), "empty": None}})} == kinds


def test_result_has_the_end_of_a_token_and_no_value():
    assert SEARCH.in_texts([token("ours", exp=1700000000)]) == [{"kind": "token", "expires": 1700000000}]
