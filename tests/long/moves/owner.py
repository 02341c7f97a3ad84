"""The owner of a home in the lab, who goes on changing its clusters as with kubectl, and runs `migrate` in between."""

import json
from contextlib import contextmanager

import pytest

from portkey_migrate.lab.initial_objects import INITIAL_WRITER
from portkey_migrate.lab.scenarios import catalog as scenarios
from tests.support.lab_operator import lab_operator

K3S, TALOS = "source", "target"
VERSIONS = {"Deployment": "apps/v1", "CronJob": "batch/v1", "Job": "batch/v1"}


class Owner:
    """The app has a namespace, a Deployment and a claim of its name."""

    def __init__(self, operator, app):
        self.operator, self.app = operator, app

    def migrate(self, command):
        """The exit status, and all that was printed."""
        result = self.operator.run_command(*command.split())
        return result.code, " ".join(f"{result.out} {result.err}".split())

    def expect(self, code, command):
        status, said = self.migrate(command)
        assert status == code, said
        return said

    def _request(self, *words):
        self.operator.lab.ask("scenario", name=json.dumps(words))
        return json.loads((self.operator.folder / "reply").read_text())

    def get(self, side, kind, name):
        return self._request("get", side, kind, self.app, name)

    def create(self, side, kind, name, **content):
        metadata = {"name": name} if kind == "Node" else {"name": name, "namespace": self.app}
        self._request("create", side, kind, {"apiVersion": VERSIONS.get(kind, "v1"), "kind": kind, "metadata": metadata, **content})

    def patch(self, side, kind, name, **content):
        self._request("patch", side, kind, "" if kind == "Node" else self.app, name, content)

    def delete(self, side, kind, name):
        self._request("delete", side, kind, self.app, name)

    def pod(self, side):
        return self.get(side, "Deployment", self.app)["spec"]["template"]["spec"]

    def change_pod(self, side, **spec):
        self.patch(side, "Deployment", self.app, spec={"template": {"spec": spec}})

    def change_container(self, side, **fields):
        self.change_pod(side, containers=[{**self.pod(side)["containers"][0], **fields}])

    def add_user_of_claim(self, side, kind, name):
        """It only reads, so the lab does not count it as a second writer."""
        mounts = [{"name": "data", "mountPath": "/data"}]
        volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": self.app, "readOnly": True}}]
        pod = {"containers": [{"name": name, "image": self.pod(side)["containers"][0]["image"], "volumeMounts": mounts}], "volumes": volumes}
        runs = {"template": {"metadata": {"labels": {"job": name}}, "spec": pod}}
        specs = {
            "Pod": pod,
            "Job": runs,
            "CronJob": {"schedule": "0 0 1 1 *", "jobTemplate": {"spec": runs}},
            "Deployment": {"replicas": 1, "selector": {"matchLabels": {"job": name}}, **runs},
        }
        self.create(side, kind, name, spec=specs[kind], status={"phase": "Pending"} if kind == "Pod" else {})

    def seen_by_users(self):
        """From the lab's own records."""
        self.operator.wait(10)
        return self.operator.lab.ask("verdict", request={"apps": [{"name": self.app, "state": "", "outage_budget_seconds": 1e6}]})["apps"][0]


@contextmanager
def owner_of(folder, home, world="attic", app="notes"):
    """The lab is forked from this process, and takes the owner's requests as scenarios."""
    apply_scenario = scenarios.apply

    def apply(simulation, name, app):
        if not name.startswith("["):
            return apply_scenario(simulation, name, app)
        verb, *arguments = json.loads(name)
        reply = getattr(simulation.store, verb)(*arguments, *([] if verb in ("get", "list") else [INITIAL_WRITER]))
        return (folder / "reply").write_text(json.dumps(reply))

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(scenarios, "apply", apply)
        with lab_operator(folder, world, home) as operator:
            yield Owner(operator, app)
