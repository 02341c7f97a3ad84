"""The apps of three machines do not fit on one. The plan of `migrate init` runs to its end, in the order in which it was written."""

from contextlib import ExitStack

import pytest
import yaml

from tests.e2e.areas.machines.test_three_machines import BLOCKED, close_phase, members
from tests.e2e.case import CASES
from tests.e2e.home import Home
from tests.e2e.site import hardware

pytestmark = pytest.mark.for_releases

ADDRESSES = {"barn": "192.168.1.41", "garage": "192.168.1.42", "hall": "192.168.1.43"}
LABELS = {"home.example/gpu": "true", "node-role.kubernetes.io/worker": "true"}  # no kubelet may set the second one
TAINT = {"key": "home.example/loud", "value": "fan", "effect": "PreferNoSchedule"}
URLS = {name: f"http://{name}.home.arpa/" for name in ("encoder", "notes", "todo")}


def deploy(home, name, *, share_of_memory=0.0, selector=None, has_data=True):
    """The app of cases/notes.yaml under another name. All machines have the memory of the computer."""
    kibibytes = int(home.source.get("/api/v1/nodes/hall")["status"]["allocatable"]["memory"].removesuffix("Ki"))
    objects = {found["kind"]: found for found in yaml.safe_load_all((CASES / "notes.yaml").read_text().replace("notes", name))}
    pods = objects["Deployment"]["spec"]["template"]["spec"]
    (container,) = pods["containers"]
    pods["nodeSelector"], container["resources"] = selector or {}, {"requests": {"memory": f"{int(kibibytes * share_of_memory)}Ki"}}
    if not has_data:
        del objects["PersistentVolumeClaim"], pods["volumes"], container["volumeMounts"], container["env"][1]
        del objects["Deployment"]["spec"]["strategy"]
    file = home.folder.parent / f"{name}.yaml"
    file.write_text(yaml.safe_dump_all(objects.values()))
    home.source.kubectl("apply", f"--filename={file}")
    home.source.wait_for_workloads(name)
    home.site.set_address(f"{name}.home.arpa", ADDRESSES["hall"])


@pytest.fixture
def full_machines(tmp_path, installed, site):
    """Encoder and notes each need over half of a machine. encoder needs the labels of barn, and todo names the server hall, which has all data."""
    with ExitStack() as stack:
        machines = {name: site.add_machine(name, address) for name, address in ADDRESSES.items()}
        for machine in machines.values():
            stack.callback(machine.remove)
        home = Home(tmp_path, installed, site, machines["hall"], [hardware.k3s_disk()])
        stack.callback(home.close)
        deploy(home, "notes", share_of_memory=0.55)
        deploy(home, "todo", selector={"kubernetes.io/hostname": "hall"})
        for name in ("barn", "garage"):
            home.add_agent(machines[name], [hardware.k3s_disk()])
        home.source.kubectl("label", "node/barn", *(f"{key}={value}" for key, value in LABELS.items()))
        home.source.kubectl("taint", "node", "barn", "{key}={value}:{effect}".format(**TAINT))
        deploy(home, "encoder", share_of_memory=0.55, selector=LABELS, has_data=False)
        home.start_users({URLS[name]: name for name in ("notes", "todo")})
        yield home


def answer_the_questions(home):
    home.write_plan()
    file = home.folder / "phases" / "migration.yaml"
    plan = yaml.safe_load(file.read_text())
    barn = plan["nodes"]["barn"]
    barn["accept-waiting"] = barn["accept-waiting"]["decide"][0]
    assert (barn["accept-waiting"], plan["node-names"]) == (["encoder"], {"hall": "garage"})
    file.write_text(yaml.safe_dump(plan, sort_keys=False))
    assert "etcd of K3s" not in home.migrate("lint")
    assert home.json("plan")["durationSeconds"] == 2  # two soaks of one second for three apps


def move_the_first_app(home):
    for phase in ("ready", "bootstrap-talos", "platform", "first-app"):
        close_phase(home, phase)
    assert home.served_by(URLS["todo"]) == "garage"
    assert home.json("status")["durationSeconds"] == 1


def convert_the_machine_with_the_labels(home):
    close_phase(home, "machines")
    node = home.target.get("/api/v1/nodes/barn")
    assert LABELS.items() <= node["metadata"]["labels"].items()
    assert node["spec"]["taints"] == [TAINT]
    assert home.served_by(URLS["encoder"]) is None


def decline_the_waiting_app(home):
    """The automatic rollback ends although K3s cannot run the app."""
    home.do("advance --once")
    assert "app/encoder is prepared" in home.migrate("advance --once", answer=lambda _: "n", status=BLOCKED)


def move_the_other_apps(home):
    close_phase(home, "apps")
    assert [home.served_by(URLS[name]) for name in ("encoder", "notes")] == ["barn", "garage"]
    assert "no K3s node can run" in home.do("rollback app encoder", status=BLOCKED)


def end_k3s(home):
    close_phase(home, "end-of-k3s")
    assert home.phases_are_closed()
    assert members(home, "barn") == ADDRESSES
    assert home.json("plan")["durationSeconds"] == 0


STAGES = (answer_the_questions, move_the_first_app, convert_the_machine_with_the_labels, decline_the_waiting_app, move_the_other_apps, end_k3s)


@pytest.mark.timeout(7200)
def test_plan_of_init_runs_to_its_end(full_machines):
    for stage in STAGES:
        stage(full_machines)
        assert full_machines.faults() == [], stage.__name__
    assert all(user.saved_ids() for user in full_machines.judge.users.values())
