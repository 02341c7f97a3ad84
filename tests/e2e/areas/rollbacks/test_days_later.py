"""A rollback brings an app back as it is now, or names what it cannot carry before anything stops."""

import base64
import json
import re
import time
from contextlib import contextmanager

from tests.e2e.case import CASES
from tests.e2e.shared_home import in_home

WIKI, NOTES = "http://wiki.home.arpa/", "http://notes.home.arpa/"
NEW_PASSWORD = "second-example"
LARGER_CLAIM = {
    "apiVersion": "v1",
    "kind": "PersistentVolumeClaim",
    "metadata": {"name": "notes-big", "namespace": "notes"},
    "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "2Gi"}}},
}


@contextmanager
def maintenance(case, app):
    """The owner stops the web server of an app on Talos, changes something, and starts it again."""
    began = time.time()
    case.target.kubectl(f"--namespace={app}", "scale", f"deployment/{app}", "--replicas=0")
    case.target.kubectl(f"--namespace={app}", "wait", "--for=delete", "pods", f"--selector=app={app},pod-template-hash", "--timeout=3m")
    yield
    case.target.kubectl(f"--namespace={app}", "scale", f"deployment/{app}", "--replicas=1")
    case.target.wait_for_workloads(app)
    case.judge.wait_until_served({app})
    case.excused_outages.append((began, time.time()))


def mount(case, claim):
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": claim}}]
    patch = json.dumps({"spec": {"template": {"spec": {"volumes": volumes}}}})
    case.target.kubectl("--namespace=notes", "patch", "deployment/notes", "--type=merge", f"--patch={patch}")


def set_image(case, image):
    case.target.kubectl("--namespace=notes", "set", "image", "deployment/notes", f"web={image}")


def change_claim(case, old, new):
    container = {
        "name": "copy",
        "image": "busybox",
        "command": ["sh", "-c", f"rm -f /{new}/notes.db*; cp -p /{old}/notes.db* /{new}/"],
        "volumeMounts": [{"name": claim, "mountPath": f"/{claim}"} for claim in (old, new)],
    }
    volumes = [{"name": claim, "persistentVolumeClaim": {"claimName": claim}} for claim in (old, new)]
    spec = {"restartPolicy": "Never", "containers": [container], "volumes": volumes}
    with maintenance(case, "notes"):
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "by-hand"}, "spec": spec}
        case.target.kubectl("--namespace=notes", "create", "--filename=-", stdin=json.dumps(pod))
        case.target.kubectl("--namespace=notes", "wait", "--for=jsonpath={.status.phase}=Succeeded", "pod/by-hand", "--timeout=3m")
        case.target.kubectl("--namespace=notes", "delete", "pod/by-hand")
        mount(case, new)


def passwords_on_k3s(case):
    secrets = (secret for secret in case.source.get("/api/v1/namespaces/wiki/secrets")["items"] if "password" in secret["data"])
    return {secret["metadata"]["name"].partition("-pm-")[0]: base64.b64decode(secret["data"]["password"]).decode() for secret in secrets}


@in_home("changes", "wiki-with-password.yaml", "notes.yaml")
def test_apps_return_as_they_are_now(case):
    for app in ("wiki", "notes"):
        case.migrate(f"advance app {app} --to committed -y")

    with maintenance(case, "wiki"):
        case.target.kubectl(
            "--namespace=wiki", "exec", "db-0", "--", "psql", "-U", "postgres", "-c", f"alter user postgres password '{NEW_PASSWORD}'"
        )
        case.target.kubectl("--namespace=wiki", "patch", "secret/db", f"--patch={json.dumps({'stringData': {'password': NEW_PASSWORD}})}")
    said = case.migrate("rollback app wiki --to planned -y")
    assert re.search(r"Secret/wiki/db [^.]*\bkey .*goes back", said)
    assert passwords_on_k3s(case) == {"db": NEW_PASSWORD, "db-before": "first-example"}
    assert case.served_by(WIKI) == "attic"
    written = said.encode() + b"".join(path.read_bytes() for path in (case.folder / "state").rglob("*") if path.is_file())
    assert not [form for form in (NEW_PASSWORD.encode(), base64.b64encode(NEW_PASSWORD.encode())) if form in written]

    case.target.kubectl("create", "--filename=-", stdin=json.dumps(LARGER_CLAIM))
    change_claim(case, "notes", "notes-big")
    assert "notes-big is new on Talos" in case.migrate("guard")
    assert "Move its files into a PVC that the app had before" in case.migrate("rollback app notes -y", status=2)
    assert case.served_by(NOTES) == "cellar"
    change_claim(case, "notes-big", "notes")
    with maintenance(case, "notes"):
        case.target.kubectl("apply", f"--filename={CASES / 'notes.yaml'}")  # it has the tag without the digest
    case.migrate("rollback app notes -y")

    mount(case, "notes-big")
    assert re.search(r"both-sides-are-recorded: .*Talos .*PVC notes\b", case.migrate("advance app notes -y", status=3))
    assert case.served_by(NOTES) == "attic"
    mount(case, "notes")

    set_image(case, "registry.example/notes:2")
    said = case.migrate("advance app notes", status=3, answer=lambda _: "y")
    assert "images-are-equal" in said
    assert "Continue?" not in said
    set_image(case, re.search(r"image: (\S+)", said)[1])
    case.migrate("advance app notes --to protected -y")
    assert case.served_by(NOTES) == "cellar"
    assert case.faults() == []
