"""Small homes, each with one trait of a public one. The first line of a file in `cases` says what is loaded with it."""

from pathlib import Path

import pytest
import yaml

from tests.support.loaded_home import LoadedHome

CASES = Path(__file__).parent / "cases"
FAST_LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)


@pytest.fixture
def load(tmp_path, monkeypatch):
    """Loads K3s from names of cases and from manifests. A later object replaces an earlier one."""

    def loaded(*parts, talos=()):
        on_k3s = []
        for part in parts:
            on_k3s += yaml.load_all((CASES / f"{part}.yaml").read_text(), FAST_LOADER) if isinstance(part, str) else [part]
        return LoadedHome(tmp_path, monkeypatch, on_k3s, talos)

    return loaded
