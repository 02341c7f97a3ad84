"""portkey-migrate: moves the apps of a running K3s cluster to Talos Linux, one at a time, with a recorded rollback.

All modules are internal. The interface is the command `migrate`.
"""

from portkey_migrate.core.commit import installed_commit

RELEASE = "0.5.0"
#: Every commit of the main branch is a release, so the number alone does not tell them apart.
__version__ = f"{RELEASE}+{installed_commit()[:8] or 'unknown'}"
