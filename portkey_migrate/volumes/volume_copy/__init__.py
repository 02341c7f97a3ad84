"""Copies a volume from one cluster to the other, between two Pods.

This package is the program that runs in both Pods. It needs Python 3.11 or newer and the `openssl` command, which the official image
`python:3-slim` contains, and nothing else. `program_files()` returns its files for a ConfigMap. Mounted at `/program/volume_copy`, with
`/program` as the working directory, it is started with

    python -m volume_copy --folder /volume --key FILE receive [--port 8474]
    python -m volume_copy --folder /volume --key FILE send --to HOST:PORT [--compare | --last] [--allow-empty] [--patience SECONDS]
                                                           [--keep NAME] [--mark TEXT] [--expect TEXT] [--since-mark]
    python -m volume_copy --folder /volume --key FILE restore

`FILE` holds at least 32 random bytes, the same on both sides. It comes from a Secret. Each direction of each move should have a key of its own, so
that a Pod that was left behind cannot connect.

Both containers run as root with the default capabilities, which Pod Security `baseline` permits. The Pods have no `fsGroup`, because the kubelet
would change the owners of all files. The sender never writes to its volume, so it can be mounted read-only. The receiver needs a writable `/tmp`.

**A copy has two passes.** The first one, without `--last`, runs while the app does, and can be repeated. With `--compare` it also computes all
checksums, so that the last pass does not read files again that have not changed since. Then the app stops, and the pass with `--last` copies what has
changed. After it both volumes have the same files, with equal metadata and SHA-256 checksums. Files that the source no longer has are deleted, but
only when the checksums have shown that everything else has arrived. The receiver serves all passes and runs until it is stopped. A rollback uses the
same commands with the roles swapped.

**A copy back destroys nothing.** With `--keep`, what it replaces or deletes stays on the volume, and `restore` undoes it as long as it is
unfinished (`kept.py`). With `--expect` it refuses a volume that the move has not filled and marked with `--mark` (`origin.py`).

**Both can be killed at any time** and started again with the same arguments. As long as a copy is unfinished, the target contains the folder
`.portkey-migrate-copy`, and `send` refuses to use it as a source.

**Exit status**

| status | sender | receiver |
|---|---|---|
| 0 | the pass is complete; with `--last`, both volumes are equal | |
| 1 | failed; the last line says why | failed; the last line says why |
| 2 | wrong arguments | wrong arguments |
| 3 | no connection for `--patience` seconds; start it again | |

**Log.** Each line is a JSON object of one of these forms:

    {"phase": "listen", "port": 8474}
    {"phase": "send", "files": 20, "files_total": 90, "bytes": 1000, "bytes_total": 5000, "rate": 500, "seconds_left": 8}
    {"phase": "done", "pass": "last", "entries": 95, "bytes": 5000, "sha256": "…"}
    {"phase": "restored", "kept": {"folder": "…", "files": 2, "bytes": 700}}
    {"warning": "…"}
    {"error": "…"}

The phases are `send`, `receive`, `compare` and `delete`; `rate` is in bytes a second. `sha256` covers all paths, metadata and contents. Both sides
print the same value after the last pass, and null after a first one. The line `done` also has `kept` if files were kept.
"""

from __future__ import annotations

from pathlib import Path

#: The environment of both containers. Without it, glibc returns the memory of each block, and Linux has to clear it again for the next one.
ENVIRONMENT = {"MALLOC_TRIM_THRESHOLD_": "67108864", "MALLOC_MMAP_THRESHOLD_": "16777216"}
SOURCE_IS_EMPTY = "The source is empty"  # how the error begins that `--allow-empty` prevents
OTHER_VOLUME = "This is not the volume that the move has filled"  # how the error of `--expect` begins


def program_files() -> dict[str, str]:
    """The name and the text of each file."""
    return {file.name: file.read_text(encoding="utf-8") for file in sorted(Path(__file__).parent.glob("*.py"))}
