"""Copies a volume from one cluster to the other, between two Pods.

This package is the program that runs in both Pods. It needs Python 3.11 or newer and the `openssl` command, which the official image
`python:3-slim` contains, and nothing else. `program_files()` returns its files for a ConfigMap. Mounted at `/program/volume_copy`, with
`/program` as the working directory, it is started with

    python -m volume_copy --folder /volume --key FILE --state FOLDER receive [--port 8474] [--keep-in FOLDER] [--store FOLDER]
    python -m volume_copy --folder /volume --key FILE --state FOLDER serve --request FILE [--port 8474] [--idle SECONDS]
    python -m volume_copy --folder /volume --state FOLDER restore [--keep-in FOLDER] [--store FOLDER]
    python -m volume_copy --folder /volume unpatch BLOCKS FILE

The key has at least 32 random bytes, the same on both sides. Each direction of each move should have a key of its own, so that a Pod that was left
behind cannot connect. `--state` is a folder outside the volume, which belongs to one Pod. It holds the index and the results.

Both containers run as root with the default capabilities, which Pod Security `baseline` permits. The Pods have no `fsGroup`, because the kubelet
would change the owners of all files. The sender (`serve`) never writes to its volume, so it can be mounted read-only.

**Both processes live from the first pass to the last.** The sender makes a pass whenever its request file gets a new JSON object:

| field | meaning |
|---|---|
| `id` | A pass with this id is made once. If it is asked for again, its result is printed again. A changed request cancels a running pass |
| `pass` | `early`: the app may run. `last`: it ends when both volumes are proved equal and synced |
| `to` | `HOST:PORT` of the receiver |
| `keep` | What is replaced or deleted is kept under this name (`kept.py`, `places.py`), and `restore` can undo the copy while it is unfinished |
| `discard` | Nothing is kept, and what this copy has kept so far is deleted |
| `mark` | The last pass marks the volume with this text |
| `passes_mark_on` | The last pass gives the volume the mark of its source, without the proof: the files can have changed since that |
| `expect` | A source without this mark is refused; if it is empty, one that lacks most of the data (`origin.py`) |
| `witnesses` | From the result of the pass that has set the mark. They identify the volume if the mark was deleted |
| `since_mark` | Files that neither side has changed or moved since the source was marked are not read: they were proved equal then |
| `allow_empty` | A source that is empty, or is not the expected one, is copied all the same |
| `seal` | After this last pass the receiver ends with status 0, and makes no other pass if it is started again |
| `throwaway` | Bytes. An early pass keeps to `reserve.py`, and leaves an unproved volume that an app can start on. A larger source is only measured |
| `return_port` | After the pass, the receiver tries to reach the sender through this port of `$HOST_IP`. `no_return` of the result says why not |
| `no_return` | Why there is no `return_port`. The result repeats it |
| `patience` | Seconds without a connection after which the pass fails (300) |

**Both can be killed at any time** and started again. From before its first change until the last pass ends, the receiver's volume has the folder
`.portkey-migrate-copy`, and is refused as a source. A failed pass ends neither process. Status 1 is a crash, and the last line says why.

**Log.** Each line is a JSON object. Those of the sender have these forms:

    {"phase": "idle"}
    {"id": "…", "phase": "send", "files": 20, "files_total": 90, "bytes": 1000, "bytes_total": 5000, "rate": 500, "seconds_left": 8}
    {"id": "…", "warning": "…"}
    {"id": "…", "phase": "done", "pass": "last", "entries": 95, "bytes": 5000, "sha256": "…", "seconds": 1.5, "scan_seconds": 0.4,
     "read_bytes": 900, "sent_bytes": 700, "room": {"free": 9000, "needed": 700}}
    {"id": "…", "error": "…", "reason": "no-room"}

The phases with figures are `scan` and `send`; `rate` is in bytes a second. `sha256` covers all paths, metadata and contents, and is null unless the
pass is the last. The line `done` can also have `warnings`, `lost_acl`, `witnesses` and the fields of `report.py`. Its `exposed_on_sender` and
`exposed_on_receiver` name kept files that lie in the volumes. The reasons are `no-room`, `no-room-to-keep`, `kept-is-missing`, `source-is-empty`,
`no-reserve`, `other-volume`, `still-written`, `unfinished-source`, `no-connection`, `sealed` and `failed`. The other commands print

    {"phase": "listen", "port": 8474, "unfinished": false}
    {"phase": "restored", "kept": {"folder": "…", "files": 2, "bytes": 700}}

**The modules.** `sender` and `departures` are one side, `receiver`, `session` and `arrivals` the other. Both have an `index` of their `tree`, and
compare its `ranges`. The receiver makes a `plan`, checks its `room`, sets the mark (`unfinished`), and makes the `changes`.
"""

from __future__ import annotations

from pathlib import Path

#: The environment of both containers. Without it, glibc returns the memory of each block, and Linux has to clear it again for the next one.
ENVIRONMENT = {"MALLOC_TRIM_THRESHOLD_": "67108864", "MALLOC_MMAP_THRESHOLD_": "16777216"}


def program_files() -> dict[str, str]:
    """The name and the text of each file."""
    return {file.name: file.read_text(encoding="utf-8") for file in sorted(Path(__file__).parent.glob("*.py"))}
