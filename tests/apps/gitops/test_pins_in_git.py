"""Which digests a commit removes, and the remedies that keep them."""

import json
from copy import deepcopy
from dataclasses import replace

import pytest
import yaml

from portkey_migrate.apps.gitops.pins.in_git import DIGESTS_IN_GIT, keep_digests, pins_to_remove
from portkey_migrate.apps.gitops.takeover import not_from_git
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.model import Member
from portkey_migrate.core.model.changes import ObjectKey
from tests.apps.gitops.test_flux_takeover import INVENTORY, Home
from tests.support.manifests import of_kustomization

TAG, DIGEST = "registry.example:5000/app:1", "sha256:" + "1" * 64
PIN = f"{TAG}@{DIGEST}"


def pinned_on_talos(name):
    """Returns the home and the member. Only its init container has the tag that was pinned."""
    home, key = Home(), ObjectKey("Deployment", name, name)
    home.k3s[key]["spec"]["template"]["spec"]["initContainers"] = [{"name": "convert", "image": TAG}]
    if name == "notes":
        home.k3s[key]["metadata"] |= of_kustomization("notes")
    home.talos[key] = deepcopy(home.k3s[key])
    home.talos[key]["spec"]["template"]["spec"]["initContainers"][0]["image"] = PIN
    return home, Member("Deployment", name, 1, name, tagged_images=(TAG,))


def context_of(home, member):
    return home.context(replace(INVENTORY, members=(member,)))


def _annotate(home, key):
    home.talos[key]["metadata"]["annotations"] = {DIGESTS_IN_GIT: "true"}


def _apply_git_on_k3s(home, key):
    home.k3s[key]["spec"] = home.talos[key]["spec"]


def _apply_by_hand(home, key):
    home.k3s[key]["metadata"]["labels"] = {}


@pytest.mark.parametrize("change", [_annotate, _apply_git_on_k3s, _apply_by_hand])
def test_workload_keeps_a_digest_that_flux_would_not_remove(change):
    home, member = pinned_on_talos("notes")
    assert pins_to_remove(context_of(home, member), member) == [PIN]
    change(home, ObjectKey("Deployment", "notes", "notes"))
    assert pins_to_remove(context_of(home, member), member) == []


def test_outage_of_k3s_does_not_restart_a_workload_that_was_applied_by_hand():
    def has_an_outage(_ref):
        raise Unreachable("the source cluster does not answer", is_outage=True)

    home, member = pinned_on_talos("notes")
    context = context_of(home, member)
    context.systems["source"].read = has_an_outage
    with pytest.raises(Unreachable):
        pins_to_remove(context, member)


def test_outage_of_talos_does_not_shorten_the_closing_report():
    def has_an_outage(*_):
        raise Unreachable("the target cluster does not answer", is_outage=True)

    context = Home().context()
    context.systems["target"].list = has_an_outage
    with pytest.raises(Unreachable):
        list(not_from_git(context))


def test_post_renderer_that_is_printed_for_a_helm_release_keeps_its_digest():
    home, member = pinned_on_talos("wiki")
    release = ObjectKey("HelmRelease", "wiki", "wiki")
    home.talos[release] = deepcopy(home.k3s[release])
    lines = [fix.to_copy for fix in keep_digests(context_of(home, member), member)]
    spec = yaml.safe_load("\n".join(lines[1 : lines.index("", 1)]))
    assert spec == {"postRenderers": [{"kustomize": {"images": [{"name": TAG, "newTag": "1", "digest": DIGEST}]}}]}
    assert "patch helmrelease wiki" in json.dumps(lines)

    home.talos[release]["spec"] |= spec
    assert pins_to_remove(context_of(home, member), member) == []
