"""The remedies for homes of tests/homes, followed with kubectl on real API servers. No controller runs, and ssh and the registry are test doubles."""

import json
import re
import subprocess

import pytest
import yaml

from tests.homes.remedies import blocks, build_images_for, fix_of, pods_of
from tests.support.loaded_home import fresh_talos


@pytest.mark.parametrize("talos", [(), fresh_talos()], ids=["converted", "fresh"])
def test_app_that_names_its_machine_gets_a_label(served_home, talos):
    home, k3s = served_home("three-machines", "pinned-folder", talos=talos)
    home.init(decides=False)
    home.decide(way="copy", method="copy")
    lines = fix_of(home, "plan-can-finish").partition("\nor accept this")[0].splitlines()
    subprocess.run(["sh", "-c", "\n".join(lines[1:3])], check=True)
    for kind, name in (("Deployment", "player"), ("CronJob", "player-tidy")):
        assert f"{kind} {name}" in lines[3]
        workload = json.loads(k3s.kubectl("get", kind, name, "--namespace=player", "--output=json"))
        pods_of(workload).update(yaml.safe_load(lines[4]))
        k3s.kubectl("replace", "--filename=-", stdin=json.dumps(workload))
    restart(k3s, "player")
    if talos:
        subprocess.run(["sh", "-c", "\n".join(lines[6:])], check=True)
        assert "target-gitops-is-paused" in blocks(home, "app", "player")
    else:
        assert lines[5:] == []  # `init` has written the patch with the label
        assert blocks(home, "node", "cellar.lan") == set()
    assert home.findings() == {("app/player", "backup-is-fresh"): "warn"}


def restart(k3s, name):
    """Gives the Pod of a Deployment the selector of its template, as the controllers would."""
    (pod,) = k3s.get(f"/api/v1/namespaces/{name}/pods")["items"]
    pod["spec"]["nodeSelector"] = pods_of(k3s.get(f"/apis/apps/v1/namespaces/{name}/deployments/{name}"))["nodeSelector"]
    k3s.kubectl("delete", "pod", pod["metadata"]["name"], f"--namespace={name}", "--force", "--grace-period=0", "--wait=false")
    del pod["metadata"]["resourceVersion"]
    k3s.kubectl("create", "--filename=-", stdin=json.dumps({"apiVersion": "v1", "kind": "Pod", **pod}))
    k3s.merge(("Pod", name, pod["metadata"]["name"]), {"status": pod["status"]}, "--subresource=status")


def test_root_application_gets_its_commit(served_home):
    home, k3s = served_home("three-machines", "app-of-apps")
    home.init()
    task = ("task", "root-tolerates-a-pause")
    fix = fix_of(home, "parent-applications-tolerate-a-pause", *task)
    _, below_spec, below_policy = re.split(r"# below spec(?:\.syncPolicy)?:\n", fix)
    assert blocks(home, "app", "wiki") == {"gitops-pause-is-tolerated"}
    k3s.merge(("Application", "argocd", "root"), {"spec": {**yaml.safe_load(below_spec), "syncPolicy": yaml.safe_load(below_policy)}})
    assert blocks(home, *task) == blocks(home, "app", "wiki") == set()


def test_job_in_the_folder_of_a_volume_gets_its_claim(served_home):
    home, k3s = served_home("one-machine", "folder-of-a-volume")
    home.init(all_at_once=True)
    for app in ("notes", "saver"):
        assert "into namespace notes, and let all of them mount only PVC notes/notes" in fix_of(home, "app-is-as-planned", "app", app)
    job = k3s.get("/apis/batch/v1/namespaces/saver/cronjobs/saver")
    job["metadata"] = {"name": "saver", "namespace": "notes"}
    pods_of(job)["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": "notes"}}]
    k3s.kubectl("create", "--filename=-", stdin=json.dumps(job))
    k3s.kubectl("delete", "cronjob", "saver", "--namespace=saver", "--wait=false")
    plan = yaml.safe_load(home.read("phases/apps.yaml"))
    plan["apps"] = {"notes": {**plan["apps"]["notes"], "select": [{"namespace": "notes"}]}}
    (home.folder / "phases/apps.yaml").write_text(yaml.safe_dump(plan, sort_keys=False))
    phase = home.folder / "phases/1-all-at-once.yaml"
    phase.write_text(re.sub(r", \{ app: saver.*?\}", "", phase.read_text()))
    assert blocks(home, "app", "notes") == set()


def test_image_gets_its_machine(served_home):
    home, k3s = served_home("boards")
    build_images_for(home, "arm64")
    home.init()
    assert home.order.index("node/porch.lan") < home.order.index("app/notes")
    assert blocks(home, "node", "porch.lan") == {"plan-can-finish"}
    lines = fix_of(home, "images-fit-the-machines").splitlines()
    k3s.merge(("Deployment", "notes", "notes"), {"spec": {"template": {"spec": yaml.safe_load("\n".join(lines[1:3]))}}})
    restart(k3s, "notes")
    assert blocks(home) == blocks(home, "node", "porch.lan") == set()
