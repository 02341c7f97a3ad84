"""Gives a mount of this process to the mount namespace of another one, which has no program for that.

Usage: pass_mount.py FROM PROCESS TO
"""

import ctypes
import os
import sys

OPEN_TREE, MOVE_MOUNT, CLONE, EMPTY_PATH, HERE = 428, 429, 1, 4, -100
source, process, target = map(os.fsencode, sys.argv[1:])
libc = ctypes.CDLL(None, use_errno=True)
tree = libc.syscall(OPEN_TREE, HERE, source, CLONE)
if tree < 0 or libc.setns(os.open(b"/proc/%s/ns/mnt" % process, os.O_RDONLY), 0) or libc.syscall(MOVE_MOUNT, tree, b"", HERE, target, EMPTY_PATH):
    sys.exit(os.strerror(ctypes.get_errno()))
