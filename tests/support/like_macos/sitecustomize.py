"""With this folder in PYTHONPATH, each Python lacks the calls that it lacks on macOS, and refuses Linux' `struct flock`."""

import errno
import fcntl
import os
import select

_fcntl = fcntl.fcntl


def _refusing_record_locks(descriptor, command, argument=0):
    if command in (fcntl.F_OFD_SETLK, fcntl.F_OFD_GETLK):
        raise OSError(errno.EINVAL, os.strerror(errno.EINVAL))
    return _fcntl(descriptor, command, argument)


fcntl.fcntl = _refusing_record_locks
del os.O_DIRECT, os.O_PATH, os.O_TMPFILE, os.fdatasync, os.listxattr, os.sched_getaffinity, select.epoll
vars(os).pop("pidfd_open", None)  # portable builds for Linux lack it too
