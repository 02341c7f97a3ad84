"""Keeps `python -m portkey_migrate.volumes.volume_copy` working, which the manual of earlier releases offered."""

import sys

from portkey_migrate.data.copy.volume_copy.__main__ import main

if __name__ == "__main__":
    sys.exit(main())
