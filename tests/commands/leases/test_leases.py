"""The Leases let one copy of one journal change the clusters, and never keep a rollback from starting."""

import threading
from contextlib import nullcontext

import pytest

from portkey_migrate.commands.session.leases import RENEW_INTERVAL
from portkey_migrate.core.errors import LeaseLost, Locked, NotRestored, OlderJournal, OtherJournal, Unreachable
from portkey_migrate.journal.stored_texts import Purpose
from portkey_migrate.lab.api.rights import Rule, User
from portkey_migrate.lab.objects.store import Writer
from portkey_migrate.systems.kube.lease import DURATION
from portkey_migrate.systems.local.real import RealTasks
from tests.commands.leases.conftest import SIDES, change

EXPIRED = DURATION + 1


def test_lease_names_the_operator_until_the_command_ends(home, anna):
    with anna.command() as leases:
        leases.hold(home.connected())
        assert home.holders() == ["anna", "anna"]
    assert home.holders() == ["", ""]


def test_check_before_a_change_sends_no_request_while_the_thread_renews(home, anna):
    with anna.command() as leases:
        leases.hold(home.connected())
        for _ in range(10):
            home.now += RENEW_INTERVAL
            anna.renew()
            home.requests.clear()
            for system in (*SIDES, "proxmox"):
                leases.check(system)
            assert home.requests == []


def test_another_journal_is_refused_also_between_commands_and_with_a_confirmation(home, anna):
    home.now += EXPIRED
    before = [*map(home.lease, SIDES)]
    with pytest.raises(OtherJournal) as refusal:
        home.operator("ben").moves("b", confirm="home")
    assert (refusal.value.exit, refusal.value.hint) == (5, "migrate state restore")
    assert [*map(home.lease, SIDES)] == before


def test_of_two_who_find_no_lease_the_slower_is_refused(home):
    anna, ben = home.operator("anna"), home.operator("ben")
    home.kubes["source"].before["POST"] = lambda: anna.moves("a", is_killed=True)
    with pytest.raises(Locked, match="another operator"):
        ben.moves("b")
    assert home.holders() == ["anna", "anna"]


def test_same_folder_continues_at_once_after_a_kill(home, anna):
    anna.moves("b", is_killed=True)
    killed_at = home.now
    anna.moves("c")
    assert (home.now, anna.notes) == (killed_at, [])


@pytest.mark.parametrize("clock_is_ahead", [0, 3600, -3600])
def test_copy_of_the_journal_is_refused_while_a_command_runs(home, anna, clock_is_ahead):
    ben = home.operator("ben", copy_of=anna)
    anna.clock_is_ahead, ben.clock_is_ahead = -clock_is_ahead, clock_is_ahead
    with anna.command() as leases:
        leases.hold(home.connected())
        with pytest.raises(Locked, match="another operator is moving") as refusal:
            ben.moves("b", confirm="home")
    assert "anna@" in refusal.value.why


def test_newest_copy_goes_on_without_a_question_and_outdates_the_original(home, anna):
    home.operator("ben", copy_of=anna).moves("b")
    with pytest.raises(OlderJournal):
        anna.moves("c", confirm="home")


def test_expired_lease_is_taken_over_only_with_the_name_of_the_plan(home, anna):
    ben = home.operator("ben", copy_of=anna)
    anna.moves("b", is_killed=True)
    home.now += EXPIRED
    for answer in ("", "wrong"):
        with pytest.raises(Locked, match="has expired") as refusal:
            ben.moves("c", confirm=answer)
        assert refusal.value.hints[0].command.startswith("migrate advance --confirm home")
    with ben.command(confirm="home") as leases:
        with pytest.raises(NotRestored):
            leases.hold(home.connected())
        assert "app/b" in leases.journal.unrestored()
    with pytest.raises(OlderJournal):  # although it has more steps
        anna.moves("c")


@pytest.mark.parametrize("system", ["source", "proxmox"])
@pytest.mark.parametrize("is_suspended", [False, True])
def test_holder_who_was_replaced_during_a_pause_changes_nothing(home, anna, system, is_suspended):
    ben = home.operator("ben", copy_of=anna)
    with anna.command() as leases:
        leases.hold(home.connected())
        home.now += EXPIRED
        anna.suspended = EXPIRED * is_suspended
        with ben.command(confirm="home") as restored:
            restored.take_over(home.connected())
        of_ben = [*map(home.lease, SIDES)]
        with pytest.raises(LeaseLost):
            leases.check(system)
    assert [*map(home.lease, SIDES)] == of_ben


def test_holder_goes_on_after_a_pause_in_which_nobody_took_over(home, anna):
    with anna.command() as leases:
        leases.hold(home.connected())
        home.now += EXPIRED
        change(leases, "b")
    assert home.holders() == ["", ""]


@pytest.mark.parametrize("method", ["GET", "POST", "PATCH"])
def test_lost_reply_does_not_lose_the_lease(home, method):
    anna, home.kubes["source"].loses_reply_to = home.operator("anna"), method
    with anna.command() as leases:
        leases.hold(home.connected())
        anna.renew()
        change(leases, "a")
    assert (home.holders(), anna.notes, home.kubes["source"].loses_reply_to) == (["", ""], [], "")


def test_restored_journal_waits_for_a_dead_holder_and_takes_over_although_it_is_older(home, anna):
    ben = home.operator("ben", copy_of=anna)
    anna.moves("b")
    anna.moves("c", is_killed=True)
    with ben.command(confirm="home") as leases:
        leases.take_over(home.connected("source"))
    ben.moves("b")  # without a question, although Talos has returned with the Lease of the dead command
    with pytest.raises(OlderJournal), anna.command() as leases:
        leases.hold(home.connected())


def test_takeover_counts_for_nothing_if_the_holder_has_gone_on_during_the_question(home, anna, monkeypatch):
    ben = home.operator("ben", copy_of=anna)
    anna.moves("b", is_killed=True)
    with ben.command(confirm="home") as leases:
        monkeypatch.setattr(type(leases.ports.operator), "confirm_typed", lambda *_: anna.moves("c") or True)
        with pytest.raises(Locked, match="was not taken over"):
            leases.take_over(home.connected())
        assert leases.journal.position().takeovers == 0


def test_restored_journal_does_not_take_over_from_a_command_that_runs(home, anna):
    ben = home.operator("ben", copy_of=anna)
    with anna.command() as running, ben.command(confirm="home") as leases:
        running.hold(home.connected())
        ben.sleep = lambda seconds: (anna.sleep(seconds), anna.renew())
        with pytest.raises(Locked, match="another operator is moving"):
            leases.take_over(home.connected())
        assert leases.journal.position().takeovers == 0


def test_role_without_the_permission_gets_one_warning(home, anna):
    for side in SIDES:
        home.tokens[side]["t"] = User("mover", (), (Rule(("get", "list"), ("*",), ("*",)),))
    with anna.command() as leases:
        leases.hold(home.connected())
        home.now += EXPIRED
        change(leases, "b")
    (warning,) = anna.notes
    assert "may not hold a Lease on K3s and Talos" in warning


def test_silent_clusters_cost_a_rollback_one_timeout_each_and_refuse_a_new_move(home, anna):
    for kube in home.kubes.values():
        kube.is_silent = True
    with pytest.raises(Unreachable):
        anna.moves("b")
    home.requests.clear()
    with anna.command(rolls_back=True) as leases:
        leases.hold(home.connected())
    assert home.requests == [("source", "GET"), ("target", "GET")]


@pytest.mark.parametrize(("has_answered", "rolls_back", "stops"), [(True, False, True), (True, True, False), (False, False, False)])
def test_outage_of_one_cluster_stops_all_but_a_rollback_before_its_lease_is_read(home, anna, has_answered, rolls_back, stops):
    home.kubes["target"].is_silent = True
    home.kubes["target"].has_answered = has_answered
    with anna.command(rolls_back=rolls_back) as leases, pytest.raises(Unreachable) if stops else nullcontext():
        leases.hold(home.connected())


@pytest.mark.parametrize("rolls_back", [False, True])
def test_only_a_rollback_changes_a_machine_when_no_lease_can_be_renewed(home, anna, rolls_back):
    with anna.command(rolls_back=rolls_back) as leases:
        leases.hold(home.connected())
        for kube in home.kubes.values():
            kube.is_silent = True
        home.now += EXPIRED
        with nullcontext() if rolls_back else pytest.raises(Unreachable):
            leases.check("proxmox")


def test_lease_in_a_restored_snapshot_is_free(home, anna):
    """The folder was moved to another computer after the snapshots."""
    with anna.command() as leases:
        leases.hold(home.connected())
        snapshot = {"Lease": dict(home.store.objects["source"]["Lease"]), "Namespace": dict(home.store.objects["source"]["Namespace"])}
    home.now += EXPIRED
    ben = home.operator("ben", copy_of=anna)
    with ben.command(rolls_back=True) as leases:
        leases.hold(home.connected())
        states = {"leaves": "prepared", "reaches": "prepared", "direction": "back"}
        leases.journal.begin("app/a", **states, method="stateless", rows=[], plan_hash="", found={}, why=Purpose.RESTORES)
        home.store.restore("source", snapshot, Writer("restore"))
        ben.renew()
        leases.check("source")
        assert home.holders() == ["ben", "ben"]


def test_cluster_that_begins_to_answer_gets_its_lease_before_it_is_changed(home, anna):
    with anna.command(rolls_back=True) as leases:
        home.kubes["target"].is_silent = True
        leases.hold(home.connected())
        home.kubes["target"].is_silent = False
        leases.check("target")
        assert home.holders() == ["anna", "anna"]


def test_new_migration_can_begin_after_everything_was_rolled_back(home, anna):
    with anna.command(rolls_back=True) as leases:
        leases.hold(home.connected())
        leases.journal.set_state("app/a", "planned", direction="back")
    assert home.holders() == [None, None]
    home.operator("ben").moves("b")


@pytest.mark.parametrize("sides", [SIDES, ("target",)])
def test_older_folder_is_refused_after_another_has_ended_the_migration(home, anna, sides):
    with home.operator("ben", copy_of=anna).command(rolls_back=True) as leases:
        leases.hold(home.connected())
        leases.journal.set_state("app/a", "planned", direction="back")
    with anna.command(rolls_back=True) as leases, pytest.raises(OlderJournal, match="was ended from another directory"):
        leases.hold(home.connected(*sides))
    assert home.holders() == [None, None]
    (anna.state / "leases").unlink()
    anna.moves("b")


def test_folder_that_has_deleted_the_leases_can_begin_again_with_a_task_that_takes_none(home, anna):
    with anna.command(rolls_back=True) as leases:
        leases.hold(home.connected())
        leases.journal.set_state("app/a", "planned", direction="back")
    with anna.command() as leases:
        change(leases, "b")
    anna.moves("c")
    assert None not in map(home.lease, SIDES)


def test_lease_that_only_one_cluster_has_lost_is_written_again(home, anna):
    home.store.delete("source", "Lease", "kube-system", "portkey-migrate", Writer("world"))
    anna.moves("b")
    assert home.lease("source") is not None


@pytest.mark.parametrize(("name", "is_noticed"), [("pm-fence", True), ("quota-of-the-app", False)])
def test_temporary_object_of_an_earlier_release_stops_only_a_journal_that_has_changed_nothing(home, anna, name, is_noticed):
    for side in SIDES:
        home.store.delete(side, "Lease", "kube-system", "portkey-migrate", Writer("world"))
    (anna.state / "leases").unlink()  # an earlier release has written neither
    metadata = {"name": name, "namespace": "kube-system", "annotations": {"portkey-migrate.io/made-by": "pm-0000-1"}}
    home.store.create("target", "ResourceQuota", {"metadata": metadata}, Writer("world"))
    with home.operator("ben").command() as leases:
        if is_noticed:
            with pytest.raises(OtherJournal):
                leases.hold(home.connected())
        else:
            leases.hold(home.connected())
    anna.moves("b")


@pytest.mark.world("sleep")
def test_thread_repeats_its_job_until_the_end():
    runs = threading.Semaphore(0)
    with RealTasks().repeating(runs.release, 0.001):
        assert all(runs.acquire(timeout=60) for _ in range(3))
    assert "repeating" not in [thread.name for thread in threading.enumerate()]


def test_finish_deletes_the_lease_of_a_talos_that_has_missed_the_last_renewal(home, anna, monkeypatch):
    with anna.command() as leases:
        leases.hold(home.connected())
        change(leases, "b")
        home.kubes["target"].is_silent = True
        anna.renew()
        home.kubes["target"].is_silent = False
        monkeypatch.setattr("portkey_migrate.commands.session.leases.is_finished", lambda _: True)
    assert [home.lease(side) for side in SIDES] == [None, None]
