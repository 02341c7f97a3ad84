from __future__ import annotations

import argparse
import gc
import os
import signal
import sqlite3
import sys
import tempfile
import traceback

from . import log
from .connection import read_key
from .errors import CopyError, explained
from .places import Places
from .receiver import Receiver
from .request import RequestFile
from .restore import restore
from .saved_blocks import SavedBlocks
from .sender import AT_REST, Sender

FAILED, TERMINATED = 1, 143


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="volume_copy")
    parser.add_argument("--folder", required=True, help="where the volume is mounted")
    parser.add_argument("--key", type=os.path.abspath, default="/key/key", help="file with the key, which both sides need")
    parser.add_argument("--state", type=os.path.abspath, help="folder outside the volume for the index and the results")
    commands = parser.add_subparsers(dest="command", required=True)
    receiver = commands.add_parser("receive", help="serve the passes of a sender")
    sender = commands.add_parser("serve", help="make a pass for each request")
    for command in (receiver, sender):
        command.add_argument("--port", type=int, default=8474)
    sender.add_argument("--request", type=os.path.abspath, required=True, metavar="FILE")
    sender.add_argument("--at-rest", type=float, default=AT_REST, metavar="SECONDS", help="a file that has changed since then is read in each pass")
    sender.add_argument("--idle", type=float, default=float("inf"), metavar="SECONDS", help="end if no request follows a pass for so long")
    undo = commands.add_parser("restore", help="undo an unfinished copy that keeps files")
    for command in (receiver, undo):
        command.add_argument("--keep-in", type=os.path.abspath, metavar="FOLDER", help="another place than the volume for what is kept")
        command.add_argument("--store", type=os.path.abspath, metavar="FOLDER", help="a place that has only kept files of this volume")
    unpatch = commands.add_parser("unpatch", help="write saved blocks into a copy of the file from which they are")
    unpatch.add_argument("blocks", type=os.fsencode)
    unpatch.add_argument("file", type=os.fsencode)
    return parser


def _run(arguments: argparse.Namespace) -> None:
    os.chdir(arguments.folder)
    if arguments.command == "unpatch":
        os.stat(arguments.blocks)  # a file that is missing would count as one without blocks
        SavedBlocks(arguments.blocks).put_back(arguments.file, consume=False)
        return
    state = arguments.state or tempfile.mkdtemp()
    os.environ["SQLITE_TMPDIR"] = state
    if arguments.command == "restore":
        log.write(phase="restored", **restore(state, Places(arguments.keep_in, arguments.store)))
    elif arguments.command == "receive":
        Receiver(arguments.port, read_key(arguments.key), state, Places(arguments.keep_in, arguments.store)).serve()
    else:
        Sender(read_key(arguments.key), state, arguments.at_rest, arguments.port).serve(RequestFile(arguments.request), arguments.idle)


def main() -> int:
    arguments = _parser().parse_args()
    # The first process of a container ignores signals that it does not handle, so its Pod would take 30 seconds to end.
    signal.signal(signal.SIGTERM, lambda *_: os._exit(TERMINATED))
    gc.set_threshold(100_000)  # the rows of a batch are no garbage, and there are few cycles to find
    # Otherwise sqlite3 searches each value of these types for methods that convert it, which takes a quarter of the time of an INSERT.
    sqlite3.register_adapter(bytes, bytes)
    sqlite3.register_adapter(type(None), dict[None, None]().get)
    sys.setrecursionlimit(10_000)  # folders can be 2,048 deep
    try:
        _run(arguments)
    except (CopyError, OSError, sqlite3.Error) as error:
        log.write(**explained(error, "sender" if arguments.command == "serve" else "receiver").fields)
    except Exception as error:  # noqa: BLE001 - the last line of the log always names the reason
        traceback.print_exc()
        log.write(error=f"Unexpected: {error!r}", reason="failed")
    else:
        return 0
    return FAILED


if __name__ == "__main__":
    sys.exit(main())
