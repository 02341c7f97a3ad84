"""How long a plan takes, for `status` before a journal exists. Loading the plan would make `status` five times slower.

The sum is kept under the hash of the plan, so an edited plan has none. It is not in `state/`, which `lint` and `plan` do not create.
"""

from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
lazy import hashlib  # OpenSSL takes 4 MiB, and `status` needs it only without a journal

from portkey_migrate.core import soaks
from portkey_migrate.core.errors import MigrateError
from portkey_migrate.core.model import Plan
from portkey_migrate.core.plan.home import SHARED, phase_files, shared_file
from portkey_migrate.core.sizes import MIB
from portkey_migrate.core.syncing import replace_file
from portkey_migrate.journal import state_files, trust

_FOLDER = "durations"
_LARGEST_FILE = 4 * MIB  # of a plan that can be loaded


def save(plan: Plan) -> None:
    seconds = soaks.seconds_left(soaks.timeline(plan), {}, datetime.fromtimestamp(0, UTC))  # no soak runs, so any time will do
    with suppress(MigrateError, OSError):  # `status` also works without it
        state_files.make_folder(trust.own_folder() / _FOLDER)
        replace_file(trust.own_folder() / _FOLDER / plan.hash, f"{seconds:.0f}".encode())


def load(folder: Path) -> int | None:
    """The seconds of the plan in `folder`. None: none were saved for its files as they are now."""
    phases, digest = folder / "phases", hashlib.sha256()  # as `Plan.hash`
    try:
        for path in filter(Path.is_file, (*(shared_file(phases, name) for name in SHARED), *phase_files(phases))):
            with path.open("rb") as file:
                data = file.read(_LARGEST_FILE)
            digest.update(f"{path.name}\0{len(data)}\0".encode() + data)
        return round(float(state_files.read(trust.own_folder() / _FOLDER / digest.hexdigest())))
    except MigrateError, OSError, ValueError, OverflowError:
        return None
