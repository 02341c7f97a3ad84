"""An inner folder becomes a `subPath` of the claim that has the outer one."""

from dataclasses import replace

from portkey_migrate.apps.pods.folder_mounts import mounts_of_claims
from portkey_migrate.core.items import Check, Question
from portkey_migrate.core.model import Volume, unflatten
from portkey_migrate.core.model.inventory import BY_QUOTA
from portkey_migrate.data.recipe import before_resume
from tests.support.inventories import make_inventory

INVENTORY = make_inventory("media", Volume("media", "all", "", "", "", way="copy", folder="/pool", inner_folders=("/pool/a/b", "/pool/c")))


def test_pod_without_the_outer_folder_names_the_claim_once():
    volumes = [{"name": "b", "hostPath": {"path": "/pool/a/b/"}}, {"name": "c", "hostPath": {"path": "/pool/c"}}]
    mounts = [{"name": "b", "readOnly": True}, {"name": "c", "subPath": "d"}, {"name": "c", "subPathExpr": "$(POD)"}]
    original = {"spec": {"template": {"spec": {"volumes": volumes, "initContainers": [{"volumeMounts": mounts}]}}}}
    copy = unflatten(mounts_of_claims("Deployment", original, "media", INVENTORY))
    wanted = [{"name": "b", "readOnly": True, "subPath": "a/b"}, {"name": "b", "subPath": "c/d"}, {"name": "b", "subPathExpr": "c/$(POD)"}]
    assert copy["spec"]["template"]["spec"] == {
        "volumes": [{"name": "b", "persistentVolumeClaim": {"claimName": "all"}}],
        "initContainers": [{"volumeMounts": wanted}],
    }
    assert mounts_of_claims("Deployment", copy, "media", INVENTORY) == {}
    assert mounts_of_claims("Deployment", original, "other", INVENTORY) == {}


def test_question_about_git_names_each_sub_path():
    """It is asked where Talos has no policy that keeps the folders out."""
    without_policy = replace(INVENTORY, fences={"source": BY_QUOTA, "target": BY_QUOTA})
    (question,) = (item for item in before_resume(without_policy, [Check("resumed")]) if isinstance(item, Question))
    assert "its subPath a/b in place of /pool/a/b, its subPath c in place of /pool/c" in repr(question)
