"""The lines for `leave-behind` in phases/migration.yaml, as a remedy prints them."""

import json
from collections.abc import Iterable, Mapping

from portkey_migrate.core.hints import Fix, file_lines
from portkey_migrate.core.model import Plan


def lines_to_leave(plan: Plan | None, names: Mapping[str, Iterable[object]]) -> list[Fix]:
    """`names`: by their key, such as `claims`. A key that the plan has is named in a comment, because YAML allows it only once."""
    present = {*plan.leave_behind, *(["pod-files"] if plan.pod_files_left_behind else [])} if plan is not None else set()
    lines = [] if present else ["leave-behind:"]
    for key, entries in names.items():
        if key in present:
            lines.append(f"# below `{key}:` of `leave-behind:`")
        else:
            lines += [*(["# below `leave-behind:`"] if present else []), f"  {key}:"]
        lines += [f"    - {entry if key == 'objects' else json.dumps(entry)}" for entry in dict.fromkeys(map(str, entries))]
    return file_lines(*lines)
