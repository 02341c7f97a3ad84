"""`python -m portkey_migrate.lab`: one lab in a separate process. `migrate lab up` starts it."""

import argparse
import os
import signal
import sys
from pathlib import Path

from portkey_migrate.lab.connection import kubeconfig
from portkey_migrate.lab.connection.server import Server, StuckError
from portkey_migrate.lab.latency import OF_A_SMALL_APP
from portkey_migrate.lab.worlds import catalog as worlds


def main() -> int:
    parser = argparse.ArgumentParser(prog="portkey_migrate.lab")
    parser.add_argument("--socket", required=True, help="socket for `migrate`; kubeconfig and settings are written beside it")
    parser.add_argument("--control", required=True, help="socket for control requests: time, verdict, quit")
    parser.add_argument("--state", required=True, type=Path, help="directory of the journal")
    parser.add_argument("--world", default="portkey")
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    if os.getpgrp() != os.getpid():  # the leader of a group cannot leave its terminal
        os.setsid()  # here, because `posix_spawn` lacks this in some builds of Python, such as that of conda-forge
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # Ctrl-C is meant for `migrate`
    world = worlds.make(options.world, options.seed, OF_A_SMALL_APP)
    options.state.mkdir(mode=0o700, parents=True, exist_ok=True)
    server = Server(world, options.socket, options.state, by_hand=True)  # the operator answers questions, uses kubectl, and may let `migrate` hang
    kubeconfig.write(world, Path(options.socket).parent, server.https)
    server.control(options.control)
    try:
        server.serve()
    except StuckError as stuck:
        sys.stderr.write(f"{stuck}\n")
        return 1
    finally:
        server.close()
    return 0


if __name__ == "__main__":
    sys.exit(main())
