"""The command `migrate inventory`."""

import json
import re

import pytest

from portkey_migrate.commands.report.drawing.formats import render
from portkey_migrate.commands.report.drawing.terminal import Terminal
from portkey_migrate.commands.report.inventory import InventoryPage
from portkey_migrate.commands.session.inventory import overview
from portkey_migrate.core.model import Selector
from tests.commands.report.golden_files import check_golden
from tests.support.lab_operator import canary, lab_operator
from tests.support.manifests import assigned, claim, ingress, manifest, plan, website, workload


def page():
    nas = {"nfs": {"server": "nas", "path": "/media"}}
    manifests = [
        *website("media", "films", claims=["films", "library"], secrets=["token"], env=["hunter2"]),
        *website("media", "books", claims=["library"]),
        *claim("media", "films"),
        *claim("media", "library", **nas),
        *claim("media", "old"),
        manifest("Secret/media/token"),
        ingress("media", "printer"),
        workload("CronJob/media/archive"),
        workload("Deployment/kube-system/coredns", image="rancher/mirrored-coredns-coredns:1"),
    ]
    apps = {name: {"select": (Selector("media", names=(name,)),)} for name in ("films", "books")}
    left_behind = {"objects": ("CronJob/media/archive",)}
    blockers = {"books": [("app-is-as-planned", "Ingress books has 2 backends for books.example; only one Service is supported")]}
    return InventoryPage(overview(assigned(manifests, apps, leave_behind=left_behind), plan(apps), blockers))


def test_screen_has_a_section_for_each_app_and_each_other_place():
    check_golden("inventory-80.txt", render(page(), "table", Terminal(width=80)))


def test_document_has_the_keys_on_which_scripts_rely_and_no_content_of_an_object():
    document = json.loads(render(page(), "json", Terminal()))
    assert (document["apiVersion"], document["kind"]) == ("portkey.dev/v1", "Inventory")
    assert [(app["name"], [blocker["check"] for blocker in app["blockedBy"]]) for app in document["apps"]] == [
        ("films", []),
        ("books", ["app-is-as-planned"]),
    ]
    films = {"group": "apps", "kind": "Deployment", "namespace": "media", "name": "films", "assignment": "app", "apps": ["films"], "role": "workload"}
    assert films | {"fate": "moves"} in document["objects"]
    assert {"claim": "media/library", "apps": ["books", "films"], "way": "remount", "storage": "nfs"} in document["volumes"]
    assert {"host": "films.example", "path": "/", "apps": ["films"], "route": "Ingress/media/films"} in document["hosts"]
    assert "hunter2" not in json.dumps(document)


def test_screen_has_a_share_without_a_claim_and_the_folder_of_an_agent():
    share = {"name": "films", "csi": {"driver": "smb.csi.k8s.io", "volumeAttributes": {"source": "//nas/films"}}}
    folders = [{"name": "node", "hostPath": {"path": path}} for path in ("/var/log", "/srv/metrics")]
    manifests = [workload("Deployment/films/films", pods={"volumes": [share]}), workload("DaemonSet/default/agent", pods={"volumes": folders})]
    content = overview(assigned(manifests, {"films": {}}), plan({"films": {}}), {})
    of_apps, _, unassigned = " ".join(render(InventoryPage(content), "table", Terminal(width=80)).split()).partition("Unassigned")
    assert "SMB nas:/films remount" in of_apps
    assert "hostPath /srv/metrics" in unassigned


@pytest.mark.world("fork", "subprocess", "sleep")
def test_app_that_the_plan_lacks_is_unassigned_and_one_that_k3s_lacks_is_blocked(tmp_path):
    folder = tmp_path / "home"
    folder.mkdir()
    with lab_operator(tmp_path, "attic", folder) as operator:
        assert operator.run_command("init").code == 0
        for file in folder.glob("phases/*.yaml"):
            file.write_text(re.sub(r"\bnotes\b", "diary", file.read_text()))
        before = operator.lab.ask("fingerprint")
        result = operator.run_command("inventory", "-o", "json")
        assert result.code == 0, result
        document = json.loads(result.out)
        assert [app["name"] for app in document["apps"] if app["blockedBy"]] == ["diary"]
        unassigned = {(found["role"], found["name"]) for found in document["objects"] if found["assignment"] == "unassigned" and "role" in found}
        assert unassigned == {("workload", "notes"), ("claim", "notes"), ("route", "notes")}
        assert operator.lab.ask("fingerprint") == before
        assert canary("attic") not in result.out
