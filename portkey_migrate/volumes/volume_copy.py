"""The recovery command `python -m portkey_migrate.volumes.volume_copy` of docs/trouble/rollback.md."""

import sys

from portkey_migrate.data.copy.volume_copy.__main__ import main

if __name__ == "__main__":
    sys.exit(main())
