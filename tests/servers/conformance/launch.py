"""Replaces itself with a program that ends together with its parent: `python launch.py PARENT-PID PROGRAM ARG…`.

If the supervisor is killed with SIGKILL, the kernel also kills the server. This setting is kept by `exec`. The script runs before each
server, so it uses only the standard library, and is started with -S -E.
"""

import ctypes
import os
import signal
import sys

_PR_SET_PDEATHSIG = 1

if __name__ == "__main__":
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.prctl(_PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0) != 0:
        sys.exit(f"prctl: {os.strerror(ctypes.get_errno())}")
    if os.getppid() != int(sys.argv[1]):  # the parent ended before `prctl` was called
        sys.exit("the parent is gone")
    os.execv(sys.argv[2], sys.argv[2:])  # noqa: S606 - the program is chosen by the supervisor
