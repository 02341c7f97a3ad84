"""The operator's files with credentials, and the kubeconfig among them.

A file that other users of this machine can read is refused. The files of a kubeconfig are read as kubectl reads them: missing and empty ones are
skipped, and the first file that has a name wins.
"""

import os
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import yaml

from portkey_migrate.core.errors import NoKubeconfig, Usage
from portkey_migrate.core.syncing import sync_file
from portkey_migrate.core.text import shell_line, shell_word

# ---- permissions ----


def require_private(path: Path) -> None:
    """Raises `Usage` with a command that fixes the permissions. Follows symbolic links. A missing file is not an error here."""
    try:
        state = path.stat()
    except OSError:
        return
    me = os.geteuid()
    # Some files of root are readable by their group on purpose: the kubeconfig of a K3s server, a Secret in a Pod.
    if not state.st_mode & (0o037 if state.st_uid == 0 != me else 0o077):
        return
    can_change = me in (0, state.st_uid)
    mode = 700 if path.is_dir() else 600
    raise Usage(
        f"{path} contains credentials, and other users of this computer can read it (mode {state.st_mode & 0o777:04o})",
        why="" if can_change else "it belongs to another user; make your own copy outside of any Git repository, and name that one instead",
        hint=shell_line(["chmod", mode, path]) if can_change else copy_command(path),
    )


def write_private(path: Path, blocks: Iterable[bytes]) -> int:
    """Returns the size of the file, after it is synced."""
    path.unlink(missing_ok=True)  # of an interrupted attempt; a new file has the right mode and is no link
    with os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as handle:
        handle.writelines(blocks)
        handle.flush()
        sync_file(handle.fileno())
        return handle.tell()


def copy_command(path: Path, *, as_root: bool = False) -> str:
    """Gives this user a private copy. It is outside the folder of the plan, which may be in Git."""
    install = "sudo install" if as_root else "install"
    return f"mkdir -p ~/.kube && {install} -m 600 -o {os.geteuid()} {shell_word(path)} ~/.kube/{shell_word(path.name)}"


# ---- kubeconfigs ----

#: The keys of a user that hold a secret.
SECRET_KEYS = ("token", "client-key-data", "password")
_LISTS = ("contexts", "clusters", "users")
_SEE = "kubectl config view"


class Entry(NamedTuple):
    """A context, a cluster or a user."""

    file: Path  # relative paths in it start at this file
    values: Mapping[str, Any]


def files_of(kubeconfig: str) -> list[Path]:
    return [Path(part).expanduser() for part in kubeconfig.split(os.pathsep) if part]


def kubeconfig_content(file: Path) -> Mapping[str, Any]:
    """Raises `NoKubeconfig` for a file that cannot be used. No error quotes the file, which has tokens and keys."""
    try:
        values = yaml.load(file.read_bytes(), yaml.CSafeLoader) or {}
    except FileNotFoundError, NotADirectoryError:
        return {}
    except PermissionError:
        raise NoKubeconfig(f"{file} cannot be read", why="make your own copy, and name that one", hint=copy_command(file, as_root=True)) from None
    except OSError as error:
        raise NoKubeconfig(f"{file} cannot be read", why=error.strerror or "", hint=_SEE) from None
    except (yaml.YAMLError, ValueError) as error:
        mark = getattr(error, "problem_mark", None)
        place = f" in line {mark.line + 1}, column {mark.column + 1}" if mark else ""
        raise NoKubeconfig(f"{file} is not a kubeconfig", why=f"invalid YAML{place}", hint=_SEE) from None
    if not isinstance(values, dict) or not all(_is_list_of_entries(values.get(key) or [], key[:-1]) for key in _LISTS):
        raise NoKubeconfig(f"{file} is not a kubeconfig", why=f"{', '.join(_LISTS)} should be lists of entries with a name", hint=_SEE)
    return values


def _is_list_of_entries(entries: Any, kind: str) -> bool:
    return isinstance(entries, list) and all(
        isinstance(entry, dict) and "name" in entry and isinstance(entry.get(kind) or {}, dict) for entry in entries
    )


def _has_secret(user: Mapping[str, Any]) -> bool:
    """A plugin can get a secret in its arguments or variables."""
    plugin = user["exec"] if isinstance(user.get("exec"), dict) else {}
    words = [*(plugin.get("args") or ()), *(plugin.get("env") or ())]
    is_given_one = any(mark in str(word).lower() for word in words for mark in ("secret", "password", "token=", "_token", "_key"))
    return is_given_one or any(user.get(key) for key in (*SECRET_KEYS, "auth-provider"))


def context_names(kubeconfig: str) -> list[str]:
    """Also refuses a file with a secret that other users can read."""
    files, names = files_of(kubeconfig), set[str]()
    for file in files:
        values = kubeconfig_content(file)
        names.update(str(context["name"]) for context in values.get("contexts") or ())
        if any(_has_secret(user.get("user") or {}) for user in values.get("users") or ()):
            require_private(file)
    if not names and not any(file.is_file() for file in files):
        raise NoKubeconfig(f"no kubeconfig at {kubeconfig}", hint="export KUBECONFIG=FILE")
    return sorted(names)


def entries_of(files: Sequence[Path], context: str) -> tuple[Entry | None, Entry | None, Entry | None]:
    """A context, its cluster and its user."""
    contents = {file: kubeconfig_content(file) for file in files}

    def find(kind: str, name: object) -> Entry | None:
        entries = ((file, entry) for file, values in contents.items() for entry in values.get(f"{kind}s") or ())
        return next((Entry(file, entry.get(kind) or {}) for file, entry in entries if str(entry["name"]) == str(name)), None)

    found = find("context", context)
    names = found.values if found else {}
    return found, find("cluster", names.get("cluster")), find("user", names.get("user"))
