"""Gives a mount of this process to the namespaces of another one, which has no program for that. The files of root belong to the root there.

Usage: pass_mount.py FROM PROCESS TO
"""

import ctypes
import os
import struct
import sys

OPEN_TREE, MOVE_MOUNT, MOUNT_SETATTR = 428, 429, 442
CLONE, EMPTY_SOURCE, EMPTY_PATH, HERE, MAP_IDS = 1, 4, 0x1000, -100, 0x100000


def checked(result):
    if result < 0:
        sys.exit(os.strerror(ctypes.get_errno()))
    return result


source, process, target = map(os.fsencode, sys.argv[1:])
libc = ctypes.CDLL(None, use_errno=True)
users, mounts = (os.open(b"/proc/%s/ns/%s" % (process, kind), os.O_RDONLY) for kind in (b"user", b"mnt"))
tree = checked(libc.syscall(OPEN_TREE, HERE, source, CLONE))
attributes = struct.pack("4Q", MAP_IDS, 0, 0, users)
checked(libc.syscall(MOUNT_SETATTR, tree, b"", EMPTY_PATH, attributes, ctypes.c_size_t(len(attributes))))
checked(libc.setns(mounts, 0))
checked(libc.syscall(MOVE_MOUNT, tree, b"", HERE, target, EMPTY_SOURCE))
