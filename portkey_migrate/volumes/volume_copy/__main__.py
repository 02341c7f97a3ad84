from __future__ import annotations

import argparse
import gc
import os
import secrets
import signal
import sqlite3
import sys
import tempfile
import traceback

from . import disk, log, origin, unfinished
from .connection import read_key
from .errors import CopyError, explained
from .receiver import Receiver
from .request import EARLY, LAST, Request, RequestFile
from .restore import restore
from .saved_blocks import SavedBlocks
from .sender import AT_REST, Sender

FAILED, NO_CONNECTION, TERMINATED = 1, 3, 143


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="volume_copy")
    parser.add_argument("--folder", required=True, help="where the volume is mounted")
    parser.add_argument("--key", type=os.path.abspath, default="/key/key", help="file with the key, which both sides need")
    parser.add_argument("--state", type=os.path.abspath, help="folder outside the volume for the index and the results")
    commands = parser.add_subparsers(dest="command", required=True)
    receiver = commands.add_parser("receive", help="serve the passes of a sender")
    receiver.add_argument("--port", type=int, default=8474)
    sender = commands.add_parser("serve", help="make a pass for each request")
    sender.add_argument("--request", type=os.path.abspath, required=True, metavar="FILE")
    sender.add_argument("--at-rest", type=float, default=AT_REST, metavar="SECONDS", help="a file that has changed since then is read in each pass")
    sender.add_argument("--idle", type=float, default=float("inf"), metavar="SECONDS", help="end if no request follows a pass for so long")
    undo = commands.add_parser("restore", help="undo an unfinished copy that keeps files")
    for command in (receiver, undo):
        command.add_argument("--keep-in", type=os.path.abspath, metavar="FOLDER", help="another place than the volume for what is kept")
    commands.add_parser("status", help="say whether the volume is half-written")
    unpatch = commands.add_parser("unpatch", help="write saved blocks into a copy of the file from which they are")
    unpatch.add_argument("blocks", type=os.fsencode)
    unpatch.add_argument("file", type=os.fsencode)
    once = commands.add_parser("send", help="make one pass and end")
    once.add_argument("--to", required=True)
    for flag in ("--last", "--compare", "--allow-empty", "--since-mark"):
        once.add_argument(flag, action="store_true")
    once.add_argument("--keep", default="")
    once.add_argument("--mark", default="")
    once.add_argument("--expect")
    once.add_argument("--patience", type=float, default=300)
    return parser


def _run(arguments: argparse.Namespace) -> int:
    os.chdir(arguments.folder)
    if arguments.command == "status":
        log.write(phase="status", unfinished=unfinished.is_marked(), mark=origin.read_mark(), free=disk.free_bytes())
        return 0
    if arguments.command == "unpatch":
        os.stat(arguments.blocks)
        SavedBlocks(arguments.blocks).put_back(arguments.file, consume=False)
        return 0
    state = arguments.state or tempfile.mkdtemp()
    os.environ["SQLITE_TMPDIR"] = state
    if arguments.command == "restore":
        log.write(phase="restored", kept=restore(state, arguments.keep_in))
        return 0
    key = read_key(arguments.key)
    if arguments.command == "receive":
        Receiver(arguments.port, key, state, arguments.keep_in).serve()
        return 0
    if arguments.command == "serve":
        Sender(key, state, arguments.at_rest).serve(RequestFile(arguments.request), arguments.idle)
        return 0
    options = {name: getattr(arguments, name) for name in ("keep", "mark", "expect", "since_mark", "allow_empty", "patience")}
    request = Request(secrets.token_hex(8), LAST if arguments.last else EARLY, arguments.to, **options)
    result = Sender(key, state, AT_REST).run(request, log.PassLog(request.id))
    log.write(**result)
    return 0 if "error" not in result else NO_CONNECTION if result["reason"] == "no-connection" else FAILED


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
        return _run(arguments)
    except (CopyError, OSError, sqlite3.Error) as error:
        log.write(**explained(error, "sender" if arguments.command in ("serve", "send") else "receiver").fields)
    except Exception as error:  # noqa: BLE001 - the last line of the log always names the reason
        traceback.print_exc()
        log.write(error=f"Unexpected: {error!r}", reason="failed")
    return FAILED


if __name__ == "__main__":
    sys.exit(main())
