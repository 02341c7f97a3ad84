"""Commands and exit codes of Ceph, statuses of VolSync, and the volumes of an app."""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace

import pytest

from portkey_migrate.apps.volsync import saved_snapshot
from portkey_migrate.core.errors import Blocked, Conflict, NoReply, SendRefused, Unreachable
from portkey_migrate.core.model import App, Change, Observation, Ref
from portkey_migrate.core.ports import CommandResult
from portkey_migrate.moves.inventory import read_inventory
from portkey_migrate.systems.ceph import Ceph
from tests.support.vaultwarden import APP, NAME, VOLUME, Clusters, add_routing, backup, make_object

SNAPSHOT = Change(Ref("ceph", "Snapshot", "ceph-blockpool", "csi-vol-1@pm-1a2b-3-t0"), None, {"name": "pm-1a2b-3-t0"})
ENTRY = Change(Ref("ceph", "Blocklist", "", "192.168.0.11:0/4711"), None, {"address": "192.168.0.11:0/4711"})


@dataclass
class FakeShell:
    """Returns one result after another, and records the commands."""

    results: list[CommandResult]
    commands: list[list[str]] = field(default_factory=list)

    def __call__(self, argv: Sequence[str], timeout: float, stdin: str = "") -> CommandResult:
        assert timeout > 35, "below the 30 s that a command waits for a dead client's lock (facts/ceph#commands-that-hang)"
        self.commands.append([*argv, *([stdin] if stdin else [])])
        return self.results.pop(0)


def _ceph(*results: CommandResult) -> tuple[Ceph, FakeShell]:
    shell = FakeShell(list(results))
    return Ceph(shell, ("ssh", "shire", "rbd"), ("ceph",)), shell


def test_snapshot_is_created_with_the_configured_command() -> None:
    """The timeout detects a dead monitor."""
    ceph, shell = _ceph(CommandResult(0, "", ""))
    ceph.send(SNAPSHOT, Observation(None), "1.1#1")
    assert shell.commands == [["ssh", "shire", "rbd", "--client-mount-timeout", "5", "snap", "create", "ceph-blockpool/csi-vol-1@pm-1a2b-3-t0"]]


@pytest.mark.parametrize(("code", "error"), [(17, Conflict), (110, NoReply), (124, NoReply), (1, SendRefused), (13, SendRefused)])
def test_failed_command_is_a_conflict_a_refusal_or_unclear(code: int, error: type[Exception]) -> None:
    """17 means that the object exists. After a timeout (110, 124), the change may have taken effect."""
    ceph, _ = _ceph(CommandResult(code, "", "2026 -1 librbd: noise\nrbd: failed to create snapshot\n"))
    with pytest.raises(error):
        ceph.send(SNAPSHOT, Observation(None), "1.1#1")


def test_listed_snapshot_matches_its_change() -> None:
    ceph, _ = _ceph(CommandResult(0, '[{"id":4,"name":"pm-1a2b-3-t0","size":1,"protected":"false","timestamp":"x"}]', ""))
    assert SNAPSHOT.compare(ceph.read(SNAPSHOT.ref)) == "after"


def test_failed_read_is_not_treated_as_empty() -> None:
    """`rbd diff` also prints `[]` when it fails."""
    ceph, _ = _ceph(CommandResult(13, "[]", "rbd: error opening image: (13) Permission denied"))
    with pytest.raises(Unreachable, match="error opening image"):
        ceph.read(SNAPSHOT.ref)


def test_deleted_image_has_no_snapshot() -> None:
    ceph, _ = _ceph(CommandResult(2, "", "rbd: error opening image: (2) No such file or directory"))
    assert ceph.read(SNAPSHOT.ref).object is None


def test_blocklist_with_a_second_document_is_parsed() -> None:
    """See facts/ceph#exit-codes-and-json."""
    ceph, _ = _ceph(CommandResult(0, '\n[{"addr":"192.168.0.11:0/4711","until":"2026-01-17T13:30:00Z"}][]', ""))
    assert ENTRY.compare(ceph.read(ENTRY.ref)) == "after"


def test_entry_without_an_address_is_not_looked_up() -> None:
    """It stands for a node that responds. This saves a command during the outage."""
    ceph, shell = _ceph()
    assert ceph.read(Ref("ceph", "Blocklist", "", "nobody")).object is None
    assert shell.commands == []


def test_manual_commands_remove_and_list_a_blocklist_entry() -> None:
    ceph, _ = _ceph()
    assert ceph.manual_commands(ENTRY.inverse) == [
        ["ceph", "--connect-timeout", "5", "osd", "blocklist", "rm", "192.168.0.11:0/4711"],
        ["ceph", "osd", "blocklist", "ls"],
    ]


def test_permission_to_remove_an_entry_is_tested_with_an_unused_address() -> None:
    """`profile rbd` can add entries, but not remove them (facts/ceph#blocklist)."""
    ceph, shell = _ceph(CommandResult(13, "", "Error EACCES: access denied"))
    assert ceph.may_unlist() == {"allowed": False, "reason": "Error EACCES: access denied"}
    assert shell.commands[0][-1].startswith("192.0.2.")


def test_ceph_that_does_not_answer_is_not_a_missing_permission() -> None:
    ceph, _ = _ceph(CommandResult(1, "", "rbd: couldn't connect to the cluster!"))
    with pytest.raises(Unreachable, match="couldn't connect"):
        ceph.may_unlist()


def test_new_repository_is_accepted_only_for_the_first_backup() -> None:
    """Later, it means that the path has changed."""
    status = {"latestMoverStatus": {"result": "Successful", "logs": "created restic repository 1a2b at /r\nsnapshot 2d6f570e saved"}}
    assert saved_snapshot(status, new=True).verdict == "ok"
    assert saved_snapshot(status).verdict == "block"


def test_volume_and_backup_of_an_app_are_found(clusters: Clusters) -> None:
    add_routing(clusters)
    inventory = read_inventory(APP, clusters.context(), "same-volume")
    assert inventory.volumes == (replace(VOLUME, way="rebind"),)
    assert inventory.backups == (f"{NAME}/{NAME}",)


def test_second_backup_of_the_claim_does_not_hide_that_of_the_app(clusters: Clusters) -> None:
    """A check reports that there are two."""
    add_routing(clusters)
    clusters.source.put({**backup()[0], "metadata": {**backup()[0]["metadata"], "name": "another"}})
    assert read_inventory(APP, clusters.context(), "same-volume").backups == (f"{NAME}/{NAME}",)


def test_volume_that_is_not_an_rbd_image_is_rejected(clusters: Clusters) -> None:
    add_routing(clusters)
    clusters.source.get("PersistentVolume", "pvc-1", "")["spec"]["csi"]["driver"] = "driver.longhorn.io"
    with pytest.raises(Blocked, match="Talos cannot use its volume on longhorn") as error:
        read_inventory(APP, clusters.context(), "same-volume")
    assert error.value.check == "claim-is-bound"


@pytest.mark.parametrize(
    ("attribute", "name", "shown"), [("imageName", "x;id>/tmp/OWNED;#\n", r"x;id>/tmp/OWNED;#\\n"), ("pool", "--id=a", "--id=a")]
)
def test_image_name_with_shell_syntax_is_rejected_before_any_command(clusters: Clusters, attribute: str, name: str, shown: str) -> None:
    add_routing(clusters)
    clusters.source.get("PersistentVolume", "pvc-1", "")["spec"]["csi"]["volumeAttributes"][attribute] = name
    clusters.ceph.watchers = clusters.ceph.image_id = lambda *_, **__: pytest.fail("no command is run")
    with pytest.raises(Blocked, match=f"PersistentVolume pvc-1 has the (image|pool) name '{shown}'") as error:
        read_inventory(APP, clusters.context(), "same-volume")
    assert error.value.check == "image-names-are-plain"


def test_volumes_of_a_stateless_app_are_not_read(clusters: Clusters) -> None:
    """The check `app-keeps-no-data` covers them."""
    add_routing(clusters)
    assert read_inventory(App(NAME, "stateless", (NAME,), 300.0, 0.0), clusters.context(), "none").volumes == ()


def test_claims_of_a_statefulset_are_found_by_their_names(clusters: Clusters) -> None:
    """A name consists of the template, the StatefulSet and the ordinal."""
    add_routing(clusters)
    deployment = clusters.source.get("Deployment")
    spec = {**deployment["spec"], "replicas": 1, "volumeClaimTemplates": [{"metadata": {"name": "data"}}]}
    spec["template"] = {**spec["template"], "spec": {**spec["template"]["spec"], "volumes": []}}
    clusters.source.remove("Deployment")
    claim = clusters.source.get("PersistentVolumeClaim")
    clusters.source.put(make_object("StatefulSet", NAME, spec=spec), {**claim, "metadata": {**claim["metadata"], "name": f"data-{NAME}-0"}})
    assert [volume.claim for volume in read_inventory(replace(APP), clusters.context(), "same-volume").volumes] == [f"data-{NAME}-0"]
