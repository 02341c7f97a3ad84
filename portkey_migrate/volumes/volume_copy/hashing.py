"""SHA-256 of many files, computed by several processes.

This file is also the program of these processes: `hashing.py FOLDER` reads lists of paths, and answers each with a list of checksums. It uses only
the standard library. It ends when its input does, so it never outlives the process that started it.
"""

from __future__ import annotations

import hashlib
import json
import os
import subprocess
import sys
import threading
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor

_FILES, _BYTES = 500, 64 << 20  # one list contains at most this
_SMALL = 1 << 18


def checksum(path: str) -> str:
    """Empty if there is no such file any more."""
    try:
        file = os.open(path, os.O_RDONLY | os.O_NOFOLLOW)
    except FileNotFoundError:
        return ""
    try:
        data = os.read(file, _SMALL)
        whole = hashlib.sha256(data)
        while len(data) == _SMALL:
            data = os.read(file, _SMALL)
            whole.update(data)
        return whole.hexdigest()
    finally:
        os.close(file)


def _lists(sizes: Mapping[str, int]) -> list[list[str]]:
    """The largest files first, so that no process is left alone with one at the end."""
    lists: list[list[str]] = []
    count = total = 0
    for path, size in sorted(sizes.items(), key=lambda item: -item[1]):
        if not lists or count == _FILES or total + size > _BYTES:
            lists.append([])
            count = total = 0
        lists[-1].append(path)
        count, total = count + 1, total + size
    return lists


def checksums(sizes: Mapping[str, int], progress: Callable[[int, int], None]) -> dict[str, str]:
    """The checksum of each path. `progress` gets the number of files and bytes after each list."""
    all_lists = _lists(sizes)
    if len(all_lists) <= 1:  # a process would take longer to start
        return {path: checksum(path) for path in sizes}
    lists = iter(all_lists)
    found: dict[str, str] = {}
    lock = threading.Lock()

    def run() -> None:
        command = [sys.executable, "-I", __file__, os.getcwd()]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:  # noqa: S603 - this file
            if not process.stdin or not process.stdout:
                raise AssertionError("both are pipes")
            while True:
                with lock:
                    paths = next(lists, None)
                if paths is None:
                    return
                process.stdin.write(json.dumps(paths).encode() + b"\n")
                process.stdin.flush()
                answer = process.stdout.readline()
                result = json.loads(answer) if answer else "A process that computes checksums has ended"
                if isinstance(result, str):
                    raise OSError(result)
                with lock:
                    found.update(zip(paths, result, strict=True))
                    progress(len(paths), sum(sizes[path] for path in paths))

    count = min(len(os.sched_getaffinity(0)), len(all_lists), 8)
    with ThreadPoolExecutor(count) as pool:
        for run_ends in [pool.submit(run) for _ in range(count)]:
            run_ends.result()
    return found


if __name__ == "__main__":
    os.chdir(sys.argv[1])
    for line in sys.stdin.buffer:
        path = ""
        try:
            answer: list[str] | str = [checksum(path := each) for each in json.loads(line)]
        except OSError as error:
            answer = f"{path!r} cannot be read: {error.strerror}"
        sys.stdout.write(json.dumps(answer) + "\n")
        sys.stdout.flush()
