from __future__ import annotations

import argparse
import gc
import os
import signal
import sys
import traceback

from . import kept, log
from .connection import ConnectionLost, CopyError, read_key
from .receiver import Receiver
from .sender import Options, send

FAILED, NO_CONNECTION, TERMINATED = 1, 3, 143


def main() -> int:
    parser = argparse.ArgumentParser(prog="volume_copy")
    parser.add_argument("--folder", required=True, help="where the volume is mounted")
    parser.add_argument("--key", required=True, help="file with the key, which both sides need")
    sides = parser.add_subparsers(dest="side", required=True)
    receiver = sides.add_parser("receive")
    receiver.add_argument("--port", type=int, default=8474)
    sender = sides.add_parser("send")
    sender.add_argument("--to", required=True, help="HOST:PORT of the receiver")
    sender.add_argument("--last", action="store_true", help="the last pass: nothing writes to the volume any more")
    sender.add_argument("--compare", action="store_true", help="read all files, so that the last pass only has to read those that change after it")
    sender.add_argument("--allow-empty", action="store_true", help="delete everything on the target if the source is empty")
    sender.add_argument("--keep", default="", metavar="NAME", help="keep what is replaced or deleted on the target, in a folder of this name")
    sender.add_argument("--mark", default="", help="after the last pass, mark the target with this text")
    sender.add_argument("--expect", metavar="MARK", help="refuse a source without this mark; if it is empty, one that lacks most of the data")
    sender.add_argument("--since-mark", action="store_true", help="compute checksums only of files that have changed since the source was marked")
    sides.add_parser("restore", help="undo an unfinished copy that was begun with --keep")
    sender.add_argument("--patience", type=float, default=300, help="seconds without a connection after which the sender gives up")
    arguments = parser.parse_args()
    # The first process of a container ignores signals that it does not handle, so its Pod would take 30 seconds to end.
    signal.signal(signal.SIGTERM, lambda *_: os._exit(TERMINATED))
    gc.disable()  # it would search the long lists of files again and again, and there are no cycles to find
    try:
        key = read_key(arguments.key)
        os.chdir(arguments.folder)
        if arguments.side == "receive":
            Receiver(arguments.port, key).serve()
        elif arguments.side == "restore":
            log.write(phase="restored", kept=kept.restore())
        else:
            send(arguments.to, key, Options(*(getattr(arguments, name) for name in Options._fields)), arguments.patience)
    except ConnectionLost as lost:
        log.write(error=f"No connection: {lost}")
        return NO_CONNECTION
    except (CopyError, OSError) as error:
        log.write(error=log.describe(error))
        return FAILED
    except Exception as error:  # noqa: BLE001 - the last line of the log always names the reason
        traceback.print_exc()
        log.write(error=f"Unexpected: {error!r}")
        return FAILED
    return 0


if __name__ == "__main__":
    sys.exit(main())
