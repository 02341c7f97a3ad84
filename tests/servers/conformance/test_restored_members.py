"""Three members of a real etcd return from copies that were taken one after the other, in the order in which `migrate` starts restored VMs."""

import base64
import shutil
import time
from contextlib import suppress

from tests.servers.conformance.etcd_members import EtcdRefused, RealEtcd

NAMES = ["m0", "m1", "m2"]


def encoded(text):
    return base64.b64encode(text.encode()).decode()


def test_members_agree_on_the_newest_copy_if_it_is_in_the_first_quorum(supervisor, programs):
    etcd, folder = RealEtcd(supervisor, programs["etcd"], "restored", NAMES), supervisor.folder / "restored"

    def write(key):
        etcd.wait_for_writes()
        etcd.ask(min(etcd.running), "kv/put", {"key": encoded(key), "value": encoded(key)}, 30.0)

    def keys_of(name):
        """The read is linearizable, so the member has caught up when it answers."""
        reply = etcd.ask(name, "kv/range", {"key": encoded("before"), "range_end": encoded("z")}, 30.0)
        return {base64.b64decode(pair["key"]).decode() for pair in reply.get("kvs", ())}

    for name in NAMES:
        write(f"before-{name}")
        keys_of(name)
        etcd.stop(name)
        shutil.copytree(folder / name, folder / f"copy-of-{name}")
        etcd.start(name)
        wait_for_member(etcd, name)
    write("later")
    for name in NAMES:
        etcd.stop(name)
        shutil.rmtree(folder / name)
        (folder / f"copy-of-{name}").rename(folder / name)

    etcd.start("m2")
    etcd.start("m1")
    etcd.wait_for_writes()
    etcd.start("m0")
    wait_for_member(etcd, "m0")

    assert [keys_of(name) for name in NAMES] == [{f"before-{name}" for name in NAMES}] * 3
    for name in NAMES:
        etcd.stop(name)


def wait_for_member(etcd, name):
    deadline = time.monotonic() + 120
    while True:
        with suppress(EtcdRefused):
            return etcd.ask(name, "kv/range", {"key": encoded("a")})
        assert time.monotonic() < deadline, f"{name} does not answer"
        time.sleep(0.1)
