"""Copies of a file within one Pod."""

import os

from portkey_migrate.data.copy.volume_copy.disk import copy_contents


def test_file_is_copied_by_a_python_without_copy_file_range(tmp_path, monkeypatch):
    monkeypatch.delattr(os, "copy_file_range", raising=False)
    original = tmp_path / "original"
    original.write_bytes(b"a record\n" * 1000)
    copy = tmp_path / "copy"

    copy_contents(bytes(original), bytes(copy))

    assert copy.read_bytes() == original.read_bytes()
