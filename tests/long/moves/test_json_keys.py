"""Scripts keep working: each command ends with its recorded exit status and prints all keys that were recorded."""

import pytest

from tests.releases import json_keys


@pytest.mark.world("fork", "subprocess")
def test_no_key_or_exit_status_is_lost(tmp_path):
    today, recorded = json_keys.results(tmp_path), json_keys.recorded()
    assert {command: result["status"] for command, result in today.items()} == {command: result["status"] for command, result in recorded.items()}
    assert [(command, key) for command, result in recorded.items() for key in result["keys"] if key not in today[command]["keys"]] == []
