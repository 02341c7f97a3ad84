"""Data outside of persistent volumes stops whatever would end its Pod, and the printed commands save it."""

import json
import re
import subprocess
import tarfile
import time
from contextlib import ExitStack
from itertools import takewhile

import pytest
import yaml

from portkey_migrate.commands.session.plan_files import load_plan
from tests.e2e.case import CASES
from tests.e2e.home import Home
from tests.e2e.shared_home import in_home
from tests.e2e.site import hardware
from tests.e2e.site.network import COMPUTER
from tests.e2e.site.waiting import wait_for

CHECK, BLOCKED, ROLLED_BACK = "no-data-ends-with-a-pod", 3, 6
PANTRY, RECIPES = "http://pantry.home.arpa/", "http://recipes.home.arpa/"


def refusal(case, command):
    error = case.json(command)
    assert (error.get("exit"), error.get("check")) == (BLOCKED, CHECK), error
    return error


def save(case, error):
    """Runs the commands of a refusal, and returns the content of each dump and of each file in an archive, by its name."""
    saved = {}
    for command in (line for line in error["fix"] if "kubectl " in line):
        ended = subprocess.run(["sh", "-c", command], cwd=case.home, env=case.environment, capture_output=True, text=True, check=False)
        assert ended.returncode == 0 or "file changed as we read it" in ended.stderr, ended.stderr
        if " > " not in command:
            continue
        file = case.home / command.rpartition(" > ~/")[2]
        if file.suffix == ".sql":
            saved["dump"] = file.read_text()
        else:
            with tarfile.open(file) as archive:
                saved |= {member.name: archive.extractfile(member).read().decode() for member in archive if member.isfile()}
    return saved


def leave_behind(case, error):
    """Adds the entries of a refusal to the plan, which can have those of an earlier test."""
    present = [f"{entry}/" if entry.endswith(":") else entry for entry in load_plan(case.folder).pod_files_left_behind]
    start = ["# below `pod-files:` of `leave-behind:`"] if present else ["leave-behind:", "  pod-files:"]
    lines = error["fix"][error["fix"].index(start[0]) :]
    assert lines[: len(start)] == start
    entries = yaml.safe_load("\n".join(takewhile(lambda line: line.lstrip().startswith("- "), lines[len(start) :])))
    case.edit("migration.yaml", {"leave-behind": {"pod-files": [*present, *entries]}})


def records(cluster):
    return cluster.kubectl("exec", "--namespace=pantry", "deployment/pantry", "--", "cat", "/data/ids")


def result_of(case, app):
    return next(result for result in case.json(f"preflight app {app}")["checks"] if result["check"] == CHECK)


def apply_dinners_with_a_database_for_each_pod(case):
    """Each Pod has a data folder of its own in the claim. It is named after the UID, because a check finds one with the name of the Pod."""
    manifests = [*yaml.safe_load_all((CASES / "database-beside-its-claim.yaml").read_text().replace("recipes", "dinners"))]
    manifests[2]["spec"]["template"]["spec"]["containers"][0]["env"] += [
        {"name": "POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.uid"}}},
        {"name": "PGDATA", "value": "/var/lib/postgres/data/$(POD)"},
    ]
    case.source.kubectl("apply", "--filename=-", stdin=yaml.safe_dump_all(manifests))


@pytest.mark.ends_home
@in_home("pod-files", apply_dinners_with_a_database_for_each_pod)
def test_rollback_names_the_dump_if_k3s_has_lost_rows(case):
    case.judge.wait_for_requests()
    case.stop_users()

    progress, _, ending = case.migrate("advance app dinners --to protected -y", status=ROLLED_BACK).rpartition("PKM-0611")
    assert progress.index("source-answers-publicly") < progress.index("! source-has-its-rows")
    assert "the data on K3s is not complete" in ending
    assert "No action is needed" not in ending
    assert next(case.home.rglob("*-dinners-db-postgres.sql")).name in ending.replace(" ", "")


def apply_pantry_as_closet(case):
    case.source.kubectl("apply", "--filename=-", stdin=(CASES / "data-in-empty-dir.yaml").read_text().replace("pantry", "closet"))


def replace_in_roles(case, old, new):
    for cluster in case.clusters:
        role = cluster.get("/apis/rbac.authorization.k8s.io/v1/clusterroles/portkey-migrate")
        cluster.kubectl("replace", "--filename=-", stdin=json.dumps(role).replace(old, new))


@in_home("pod-files", apply_pantry_as_closet)
def test_role_of_an_earlier_release_moves_no_app_until_it_may_read_the_files(case):
    case.use_printed_roles()
    refusal(case, "advance app closet -y")
    replace_in_roles(case, "pods/exec", "pods/nothing")
    error = refusal(case, "advance app closet -y")
    assert re.search(r"could not be listed.* closet/closet:/data \(.*pods/exec", error["what"])
    assert {line for line in error["fix"] if not line.startswith("#")} == {"apply the roles that `migrate roles` prints"}
    replace_in_roles(case, "pods/nothing", "pods/exec")
    leave_behind(case, refusal(case, "advance app closet -y"))
    for command in ("advance app closet --to protected", "rollback app closet"):
        assert "The plan leaves behind: closet/closet:/data (emptyDir" in case.migrate(command, answer=lambda _: "y")
    assert case.served_by("http://closet.home.arpa/") == "attic"


def apply_apps_without_a_shell(case):
    case.source.kubectl("apply", f"--filename={CASES / 'without-a-shell.yaml'}")


@in_home("pod-files", apply_apps_without_a_shell, users=False)
def test_files_of_a_container_without_a_shell_are_unknown_without_ssh(case):
    """Nobody can log in to these nodes."""
    error = refusal(case, "advance app ledger -y")
    assert "ledger/ledger:/ (its image has no shell, and its kubelet" in error["what"]
    leave_behind(case, error)
    assert result_of(case, "ledger")["verdict"] == "ok"


@pytest.fixture
def start_home(tmp_path, installed, site):
    """Starts a K3s without Talos. The first machine is its server, and the app runs on the last one."""

    def start(**addresses):
        machines = [site.add_machine(name, address) for name, address in addresses.items()]
        for machine in machines:
            stack.callback(machine.remove)
        home = Home(tmp_path, installed, site, machines[0], [hardware.k3s_disk(), hardware.empty_disk()])
        stack.callback(home.close)
        for machine in machines[1:]:
            home.add_agent(machine, [hardware.k3s_disk(), hardware.empty_disk()])
            home.source.kubectl("cordon", machines[0].name)
        home.deploy("data-in-empty-dir.yaml")
        home.source.kubectl("uncordon", machines[0].name)
        return home

    with ExitStack() as stack:
        yield start


def test_records_in_an_empty_dir_stop_a_drain(start_home):
    home = start_home(larder="192.168.1.131", scullery="192.168.1.132")
    home.write_plan("--strategy rolling")
    home.edit("migration.yaml", {"nodes": {name: {"install-disk": hardware.empty_disk().symlinks[0]} for name in home.hosts}})
    outputs = (home.do("advance", status=None) for _ in range(6))
    output = next(output for output in outputs if "✖" in output)
    assert CHECK in output
    assert "migrate preflight node scullery" in output
    assert (home.served_by(PANTRY), home.faults()) == ("scullery", [])


def test_container_without_a_shell_is_read_from_its_node(start_home):
    home = start_home(cupboard="192.168.1.134")
    home.apply("without-a-shell.yaml")
    for namespace in ("echo", "ledger"):
        home.source.wait_for_workloads(namespace)
    home.write_plan("--strategy all-at-once")
    home.edit("migration.yaml", {"nodes": {"cupboard": {"install-disk": hardware.empty_disk().symlinks[0]}}})
    home.edit("migration.yaml", {"all-at-once": {"exports": "rest:http://192.168.1.1:8000/pantry"}})
    assert result_of(home, "echo")["verdict"] == "ok"
    assert "ledger/ledger:/app/plugins (container's own files, 488.3 KiB)" in result_of(home, "ledger")["why"]

    photos = home.hosts["cupboard"].path("/srv/photos")
    photos.mkdir()
    (photos / "cat.jpg").write_bytes(bytes(2**21))
    refused = home.do("advance task begin-downtime", status=BLOCKED)
    assert "data on cupboard would not reach Talos: /srv/photos (at least 2" in refused


def test_records_in_an_empty_dir_stop_the_downtime_of_all_apps(start_home):
    home = start_home(buttery="192.168.1.133")
    home.write_plan("--strategy all-at-once")
    assert home.json("inventory")["undecided"] == ["all-at-once.exports", "nodes.buttery.install-disk"]
    written = yaml.safe_load((home.folder / "phases" / "migration.yaml").read_text())
    machines = written["target"]["machines"]
    node = written["nodes"]["buttery"]
    assert (machines["gateway"], machines["nameserver"], node["mac"]) == (COMPUTER, COMPUTER, home.hosts["buttery"].machine.mac)
    assert node["install-disk"]["decide"] == [disk.symlinks[0] for disk in (hardware.empty_disk(), hardware.k3s_disk())]
    home.edit("migration.yaml", {"nodes": {"buttery": {"install-disk": node["install-disk"]["decide"][0]}}})
    home.edit("migration.yaml", {"all-at-once": {"exports": "rest:http://192.168.1.1:8000/pantry"}})
    assert f"{CHECK}: this data is not in a persistent volume" in home.do("advance task begin-downtime", status=BLOCKED)
    assert home.faults() == []


def apply_notes_with_a_folder_for_each_pod(case):
    command = "[bash, -ec, 'mkdir -p /data/of/$HOSTNAME; SQLITE=/data/of/$HOSTNAME/notes.db exec /app/web.py']"
    manifest = (CASES / "notes.yaml").read_text().replace("        env:", f"        command: {command}\n        env:")
    case.source.kubectl("apply", "--filename=-", stdin=manifest)


@in_home("pod-files", "pod-files.yaml", users=False)
def test_data_is_found_at_each_place_and_nothing_else_is(case):
    assert result_of(case, "tidy")["verdict"] == "ok"
    assert "spool/spool:/tmp/jobs (container's own files" in refusal(case, "advance app spool -y")["what"]

    error = refusal(case, "advance app hoard -y")
    assert dict(re.findall(r"hoard/hoard:(.*?) \((.*?),", error["what"])) == {
        "/app/my notes": "container's own files",
        "/home/node/.flows": "container's own files",
        "/var/www/config": "container's own files",
        "/srv/data": "volume of the image",
        "/loki": "emptyDir",
        "/var/lib/mysql": "container's own files",
    }
    saved = save(case, error)
    assert "-- Dump completed" in saved.pop("dump")
    assert (saved.pop("./config"), saved.pop("./config.php")) == ("key\n", "salt\n")
    assert saved == {"./notes.sqlite": "own\n", "./records": "covered\n", "./example.db": "of the image\n", "./chunk": "chunk\n"}
    leave_behind(case, error)
    assert "(its image has no shell" in case.migrate("preflight app hoard", status=None)


@in_home("pod-files", "data-in-empty-dir.yaml")
def test_records_in_an_empty_dir_stop_a_move_and_a_rollback(case):
    assert re.search(r"pantry/pantry:/data \(emptyDir, [\d,]+ bytes\)", case.migrate("advance app pantry --to protected -y", status=BLOCKED))
    on_k3s, error = records(case.source), refusal(case, "advance app pantry -y --confirm home")
    assert save(case, error)["./ids"].startswith(on_k3s)
    leave_behind(case, error)
    case.migrate("advance app pantry --to prepared -y")

    case.edit("migration.yaml", {"leave-behind": {"pod-files": []}})
    leave_behind(case, refusal(case, "advance app pantry --to protected -y"))
    assert "The plan leaves behind: pantry/pantry:/data" in case.migrate("advance app pantry --to protected", answer=lambda _: "y")

    case.edit("migration.yaml", {"leave-behind": {"pod-files": []}})
    on_talos, error = wait_for("records on Talos", lambda: records(case.target)), refusal(case, "rollback app pantry -y")
    assert case.served_by(PANTRY) == "cellar"
    assert save(case, error)["./ids"].startswith(on_talos)
    leave_behind(case, error)
    case.migrate("rollback app pantry -y")
    assert case.served_by(PANTRY) == "attic"


@in_home("pod-files", apply_notes_with_a_folder_for_each_pod)
def test_folder_that_is_named_after_the_pod_moves_with_the_printed_hostname(case):
    hostname = re.search(r"`hostname: (\S+)`", refusal(case, "advance app notes -y")["fix"][0])[1]

    restarted = time.time()
    case.source.patch("/apis/apps/v1/namespaces/notes/deployments/notes", {"spec": {"template": {"spec": {"hostname": hostname}}}})
    case.source.kubectl("rollout", "status", "--namespace=notes", "deployment/notes")
    case.judge.wait_until_served({"notes"})
    case.excused_outages.append((restarted, time.time()))
    case.migrate("advance app notes --to protected -y")

    assert case.faults() == []


@in_home("pod-files", "database-beside-its-claim.yaml")
def test_database_beside_its_claim_stays_until_the_plan_gives_it_up(case):
    output = case.migrate("advance app recipes --to protected -y", status=BLOCKED)
    assert "the data directory of the database recipes/recipes-db:/var/lib/postgresql/data" in output
    error = refusal(case, "advance app recipes -y")
    assert re.search(r"COPY public.ids .*\n\w", save(case, error)["dump"])
    assert case.faults() == []

    leave_behind(case, error)
    case.migrate("advance app recipes --to protected -y")
    assert case.served_by(RECIPES) == "cellar"
