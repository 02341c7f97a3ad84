"""A home on one board moves to real Talos in one evening, after a first try that ends on its old card. One app has nested folders."""

import pytest

from tests.e2e.home import Home
from tests.e2e.site import hardware
from tests.e2e.site.network import COMPUTER
from tests.e2e.site.waiting import wait_for

REST_SERVER = f"{COMPUTER}:8000"
NAME = "pi.home.arpa"
STOPPED = 7


@pytest.fixture
def one_board(tmp_path, installed, site):
    machine = site.add_machine(NAME, "192.168.1.44")
    home = Home(tmp_path, installed, site, machine, [hardware.k3s_card()], board="Raspberry Pi 4 Model B Rev 1.4")
    site.computer.start("rest-server", ["rclone", "serve", "restic", "--config=", "--addr", REST_SERVER, tmp_path / "exports"])
    yield home
    home.close()
    site.computer.stop("rest-server")
    machine.remove()


def stop_after_the_installation(home):
    home.do("advance --once")
    home.migrate("advance --once", answer=home.answer, kill_when=lambda: home.talos[NAME].runs, status=None)
    assert home.talos[NAME].is_configured


@pytest.mark.timeout(3600)
def test_old_card_is_the_way_back_and_a_used_one_is_refused(one_board):
    home = one_board
    latest = home.source.nodes[0].var / "media/latest"
    latest.mkdir(parents=True)
    (latest / "first").write_text("from K3s")
    home.deploy("notes.yaml", "nested-folders.yaml")
    home.write_plan("--strategy all-at-once")
    home.edit("migration.yaml", {"all-at-once": {"exports": f"rest:http://{REST_SERVER}/home"}})
    stop_after_the_installation(home)
    question = home.question_with("All apps stop now")
    assert "metal-arm64.raw.xz" in question
    assert "PVC media-var-media" in question
    home.do("rollback all")
    home.judge.wait_for_requests()
    assert home.served_by("http://notes.home.arpa/") == NAME

    def put_in_the_used_card(question):
        if "and keep it" not in question:
            return home.answer(question)
        home.talos[NAME].switch_on()
        return "y"

    home.do("advance --once")
    assert "was used before" in home.migrate("advance --once", answer=put_in_the_used_card, status=STOPPED)
    home.start_new_card(NAME)
    wait_for("the end of the plan", lambda: home.phases_are_closed() or not home.do("advance"), 1800)
    assert "erase it yourself" in home.do("finish -o wide")
    reading = "print(open('/new/first').read())"
    assert "from K3s" in home.target.kubectl("exec", "--namespace=media", "deployment/fetcher", "--", "/usr/bin/python3", "-c", reading)
    # Both Pods write to the one volume on Talos, as they have to the folder.
    assert [fault for fault in home.faults() if not ("fetcher-" in fault and "player-" in fault)] == []
    assert all(user.saved_ids() for user in home.judge.users.values())
