"""Real Redis and Valkey are asked for their keys, and the printed commands keep each key that they have acknowledged."""

import json
import re
import socket
import subprocess
from contextlib import contextmanager, suppress
from itertools import count

import pytest

from tests.e2e.areas.volumes.test_pod_files import BLOCKED, refusal, result_of
from tests.e2e.shared_home import in_home
from tests.e2e.site.waiting import Repeated, wait_for

JOBS = 30381
BASKET = 30382
CACHE_AND_DATA = {"jobs": {"in-memory": {"redis": "cache"}}, "basket": {"in-memory": {"valkey": "data"}}}


def send(case, port, command):
    """The first line of the reply, at the address of K3s."""
    with socket.create_connection((case.source.machine.address, port), 60) as connection, connection.makefile() as replies:
        connection.sendall(f"AUTH canary\r\n{command}\r\n".encode())
        replies.readline()
        return replies.readline().strip()


@contextmanager
def losing_no_key(case, port):
    """A client writes during the block. Afterwards the server has each key that it has acknowledged."""
    acknowledged = []
    numbers = count()

    def write():
        key = f"k{next(numbers)}"
        with suppress(OSError):
            if send(case, port, f"SET {key} 1") == "+OK":
                acknowledged.append(key)

    client = Repeated(write, 0.3)
    try:
        wait_for("a first key", lambda: acknowledged)
        yield
        before = len(acknowledged)
        wait_for("another key", lambda: len(acknowledged) > before)
    finally:
        client.stop()
    assert send(case, port, f"EXISTS {' '.join(acknowledged)}") == f":{len(acknowledged)}"


def shell(case, command):
    ended = subprocess.run(["sh", "-c", command], cwd=case.home, env=case.environment, capture_output=True, text=True, check=False)
    print(f"$ {command}\n{ended.stdout}{ended.stderr}")  # noqa: T201 - pytest shows it
    assert ended.returncode == 0
    return ended.stdout


def remedy(case, command):
    return next(line for line in refusal(case, command)["fix"] if "keep_keys.sh" in line)


def give_a_claim(case, command):
    shell(case, shell(case, remedy(case, command)).splitlines()[-1])


@in_home("servers", "keys-in-memory.yaml", decisions=CACHE_AND_DATA, users=False)
def test_data_gets_a_claim_and_moves_with_all_its_keys(case):
    with losing_no_key(case, BASKET):
        assert "give basket `method: copy`" in case.migrate("advance app basket -y", status=BLOCKED)
        broken_home = case.home / "link"
        broken_home.symlink_to("nowhere")
        assert "created" in shell(case, f"! HOME={broken_home} {remedy(case, 'advance app basket -y')}")  # it fails to write the file
        assert send(case, BASKET, "SET after-a-failure 1") == "+OK"
        give_a_claim(case, "advance app basket -y")
        case.source.kubectl("rollout", "status", "--namespace=basket", "statefulset/valkey")
        case.edit("apps.yaml", {"apps": {"basket": {"method": "copy"}}})
        case.migrate("advance app basket --to protected -y")
        case.migrate("rollback app basket -y")


@pytest.mark.ends_home
@in_home("servers", "keys-in-memory.yaml", decisions=CACHE_AND_DATA, users=False)
def test_cache_is_counted_in_the_question_and_comes_back_as_data(case):
    assert [send(case, JOBS, command) for command in ("MSET a 1 b 2", "SAVE")] == ["+OK", "+OK"]
    assert "StatefulSet basket/valkey" in json.dumps(case.json("preflight app jobs"))  # only its Secret names this Redis
    said = case.migrate("advance app jobs --to protected", answer=lambda _: "y")
    assert "Lost, because the plan marks it as a cache: 2 keys of jobs/redis." in said
    assert "jobs/redis:/data" not in said

    case.edit("apps.yaml", {"apps": {"jobs": {"in-memory": {"redis": "data"}}}})
    with losing_no_key(case, JOBS):
        give_a_claim(case, "rollback app jobs -y")
        case.edit("apps.yaml", {"apps": {"jobs": {"in-memory": {"redis": "cache"}}}})
        assert re.search(r"\d+ keys of jobs/redis", case.migrate("rollback app jobs", answer=lambda _: "y"))
    case.migrate("advance app jobs --to protected -y", status=BLOCKED)  # what was prepared has no claim
    assert not [file for file in case.folder.rglob("*") if file.is_file() and b":canary@" in file.read_bytes()]


def ways_to_run_redis(case):
    case.apply("ways-to-run-redis.yaml")
    shell(case, "openssl req -x509 -newkey ed25519 -nodes -subj /CN=redis -keyout tls.key -out tls.crt")
    case.source.kubectl("create", "secret", "tls", "tls", "--namespace=ways", f"--cert={case.home}/tls.crt", f"--key={case.home}/tls.key")


@in_home("servers", ways_to_run_redis, decisions={"ways": {"in-memory": {"ways": "cache"}}, "saving": {"in-memory": {"redis": "data"}}}, users=False)
def test_servers_are_asked_however_they_are_set_up(case):
    def in_pod(workload, container, command):
        namespace, name = workload.split("/")
        return case.source.kubectl("exec", "-n", namespace, f"deployment/{name}", "-c", container, "--", "sh", "-c", command).strip()

    def restart_with(script):
        patch = {"spec": {"template": {"spec": {"containers": [{"name": "redis", "command": ["sh", "-c", script]}]}}}}
        case.source.kubectl("patch", "--namespace=saving", "deployment/redis", "--patch", json.dumps(patch))
        case.source.kubectl("rollout", "status", "--namespace=saving", "deployment/redis")

    clients = {
        "variable": 'redis-cli -p 7001 -a "$WORD"',
        "file": "redis-cli -p 7002 -a 'canary two'",
        "acl": "valkey-cli -p 7003 -a canary3",
        "socket": "redis-cli -s /data/redis.sock",
        "tls": "redis-cli -p 7005 --tls --insecure --cert /tls/tls.crt --key /tls/tls.key",
    }
    for keys, (container, client) in enumerate(clients.items(), 1):
        in_pod("ways/ways", container, f"{client} -n 3 mset {' '.join(f'k{number} 1' for number in range(keys))}")
    result = result_of(case, "ways")
    assert sorted(re.findall(r"(\w+) keys? of ways/ways", result["why"])) == [*"12345"], result

    shell(case, remedy(case, "advance app saving -y"))
    in_pod("saving/redis", "redis", "redis-cli set a 1")
    restart_with("redis-server --save 60 1; echo ended")
    in_pod("saving/redis", "redis", "redis-cli set b 1")
    shell(case, remedy(case, "advance app saving -y"))
    restart_with("exec redis-server --save 60 1")
    assert in_pod("saving/redis", "redis", "redis-cli dbsize") == "2"
    assert result_of(case, "saving")["verdict"] == "ok"
