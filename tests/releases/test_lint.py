"""`make lint` finds what belongs into `earlier_releases/`."""

from portkey_migrate.moves.state_machines.lifecycle import advance
from tests.releases import lint


def test_new_remark_and_unused_exception_are_found(tmp_path):
    (tmp_path / "earlier_releases").mkdir()
    for name in ("new.py", "known.py", "earlier_releases/old.py"):
        (tmp_path / name).write_text("# An earlier release has left it.")
    (tmp_path / "mended.py").write_text("# A Helm release of the app.")
    faults = lint.faults_of_files(tmp_path, {"known.py", "mended.py"})
    assert [fault.split()[0] for fault in faults] == ["new.py", "mended.py"]


def test_check_of_an_earlier_release_on_an_arrow_is_found():
    arrow = advance("prepared", "quiesced", checks=("only-nodes-reach-called-services", "relays-fit"))
    (fault,) = lint.faults_of_arrows([arrow])
    assert "only-nodes-reach-called-services" in fault
