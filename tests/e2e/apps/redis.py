"""Redis without a claim, and a worker of RQ. The image of Valkey is made in the same way."""

import tarfile

from tests.e2e import programs
from tests.e2e.site import images

#: The official images are compiled without the protected mode.
SERVER = '#!/bin/sh\nexec /usr/local/libexec/{name}-server "$@" --protected-mode no\n'
ENTRY_POINT = """\
#!/bin/sh
case $1 in -* | *.conf) set -- {name}-server "$@" ;; esac
[ "$1 $(id -u)" = "{name}-server 0" ] || exec "$@"
chown -R 999 .
exec /usr/bin/setpriv --reuid 999 --regid 999 --clear-groups "$@"
"""


def image(name):
    root = programs.app_folder(name)
    layer = images.Layer(root)
    if name == "redis":  # Debian's redis-check-rdb is the server if it is called by that name
        layer.copy(root / "usr/bin/redis-check-rdb", to="usr/local/libexec/redis-server")
        layer.copy(root / "usr/bin/redis-cli", to="usr/local/bin/redis-cli")
    else:
        layer.copy(root / "usr/local/bin/valkey-server", to="usr/local/libexec/valkey-server")
        layer.copy(root / "usr/local/bin/valkey-cli")
        for program in ("cli", "server"):
            layer.add(f"usr/local/bin/redis-{program}", kind=tarfile.SYMTYPE, link=f"valkey-{program}")
    layer.copy("/usr/bin/setpriv")
    layer.add(f"usr/local/bin/{name}-server", SERVER.format(name=name).encode())
    layer.add("usr/local/bin/docker-entrypoint.sh", ENTRY_POINT.format(name=name).encode())
    layer.add_folder("data", owner=999)
    command = {"Entrypoint": ["docker-entrypoint.sh"], "Cmd": [f"{name}-server"]}
    return images.manifest([images.busybox(), layer.store()], **command, WorkingDir="/data", Volumes={"/data": {}})
