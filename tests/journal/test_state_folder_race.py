"""Apps that begin together create the same folders below state/."""

from pathlib import Path

from portkey_migrate.journal import state_files


def test_folder_that_another_thread_has_just_created_is_used(tmp_path, monkeypatch):
    folder, mkdir = tmp_path / "undo", Path.mkdir

    def mkdir_after_the_other_thread(path, *arguments, **options):
        mkdir(path, mode=0o700)
        mkdir(path, *arguments, **options)

    monkeypatch.setattr(Path, "mkdir", mkdir_after_the_other_thread)
    state_files.make_folder(folder)
    assert folder.is_dir()
