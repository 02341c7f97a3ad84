"""Prints the JSON Schema of the plan's files, which editors use for completion (`# yaml-language-server: $schema=…`).

`make docs` writes it to docs/plan.schema.json.
"""

import json
import sys
from typing import Any

from portkey_migrate.core.plan.entries.apps import AppsFile
from portkey_migrate.core.plan.entries.migration import MigrationFile
from portkey_migrate.core.plan.entries.phase import PhaseFile
from portkey_migrate.core.plan.entries.values import Entry

FILES: dict[str, type[Entry]] = {"migration": MigrationFile, "apps": AppsFile, "phase": PhaseFile}


def schema() -> dict[str, Any]:
    """One schema for all three kinds of file. An editor selects the matching part by the keys of the file."""
    every: dict[str, Any] = {}
    for name, model in FILES.items():
        made = model.model_json_schema(by_alias=True, ref_template="#/$defs/{model}")
        every.update(made.pop("$defs", {}))
        every[name] = made
    return {
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": "portkey-migrate plan",
        "anyOf": [{"$ref": f"#/$defs/{name}"} for name in FILES],
        "$defs": dict(sorted(every.items())),
    }


def text() -> str:
    return json.dumps(schema(), indent=2) + "\n"


if __name__ == "__main__":
    sys.stdout.write(text())
