"""Decides which of the files that end with a Pod look like data."""

import re
from fnmatch import translate
from posixpath import basename, dirname
from typing import Literal

from portkey_migrate.data.memory.recognition import is_server
from portkey_migrate.data.pod_files.containers import OWN_FILES, Container, File, Mount, Search

#: Not even a database in them is data: a program builds it again from other files.
_CACHES = (
    "/dev", "/sys", "/var/lib/apt", "/var/lib/dpkg", "/var/lib/rpm", "/etc/postfix", "*/cache", "*/.cache", "*/__pycache__", "*/.npm", "*/.pki",
)  # fmt: skip
#: They have most files of an image, and only a database in them is data.
_SKIPPED = (
    "/run", "/var/run", "/lib", "/usr/lib", "/var/lib/nginx", "*/tmp", "*/node_modules", "*/site-packages", "*/.venv", "*/framework/views",
    "/config/tts",
)  # fmt: skip
_DATABASE_ENDINGS = ("db", "db3", "sqlite", "sqlite3", "duckdb", "bolt", "aof", "mdb", "ldb", "sst", "wt", "rrd")
ENGINE_BY_FILE = {"PG_VERSION": "postgres", "ibdata1": "mariadb"}
SEARCH = Search(_CACHES, _SKIPPED, (*(f"*.{ending}" for ending in _DATABASE_ENDINGS), "*-wal", *ENGINE_BY_FILE))
_IN_CACHE = re.compile("|".join(translate(f"{pattern}/*") for pattern in _CACHES))
_IN_SKIPPED = re.compile("|".join(translate(f"{pattern}/*") for pattern in (*_CACHES, *_SKIPPED)))
_SCRATCH_WORDS = {"cache", "caches", "tmp", "temp", "scratch", "log", "logs", "socket", "sockets", "sessions", "transcode", "transcodes", "plugins"}
_SCRATCH_FILE = re.compile(
    r"\.(log([-.]\d.*)?|pid|lock|tmp|cache|pyc)$|/\.\w+_history$|/logrotate[./]status$"
    r"|/caddy/(autosave\.json|instance\.uuid|last_clean\.json)$"  # each Caddy writes them to /config and /data
)
_DATA_WORDS = {"data", "datadir", "appdata", "config", "db", "database", "storage", "upload", "uploads", "media", "backup", "backups"}
_DATABASE_FILE = re.compile(rf"\.({'|'.join(_DATABASE_ENDINGS)})(-wal)?$")
_MAIL_ALIASES = ("/etc/aliases.db", "/etc/mail/aliases.db")  # `newaliases` builds them from a text file
#: A cache, and the metrics of Prometheus' Python client. An app's own database can have such a name, so it counts only in a scratch directory.
_SCRATCH_DATABASE = re.compile(r"/cache\.(db|sqlite)[^/]*$|/(counter|gauge_[a-z]+|histogram|summary)_[\w-]+\.db$")
_FOLDER_IN_A_HOME = re.compile(r"/(?:root|home/[^/]+)/\.(?:config/|local/share/)?([^/]+)/")
_HIDDEN_IN_A_HOME = re.compile(r"/(root|home/[^/]+)/\.")
_KEY_FILE = re.compile(r"(?<![a-z])(key|secret)s?(?![a-z])", re.IGNORECASE)
#: Sidecars that fill a volume from ConfigMaps or from Git.
_SYNCS_FILES = re.compile("k8s-sidecar|git-sync|config-reloader")

Verdict = Literal["data", "doubtful", "no data"]


def judge(container: Container, file: File) -> Verdict:
    mount = container.mount_of(file.path)
    folder = dirname(file.path)
    is_database = bool(_DATABASE_FILE.search(file.path)) and not _is_cache(folder, mount)
    is_cache = file.path in _MAIL_ALIASES or (is_scratch(folder, mount) and _SCRATCH_DATABASE.search(file.path))
    if is_cache or (not is_database and (is_scratch(folder, mount) or _SCRATCH_FILE.search(file.path))):
        return "no data"
    if is_database or _is_in_own_folder(container, file):
        return "data"
    if file.path.endswith((".rdb", ".dfs")):  # Redis and Dragonfly save snapshots by default, also as a cache
        return "doubtful" if is_server(container.program) and not container.claim_mounts else "data"  # the plan decides about a server's keys
    is_at_data_place = is_data_volume(mount) or folder.split("/")[1] in _DATA_WORDS
    # An app that finds its data in a claim takes itself for installed, so its next start need not write what the first one did.
    is_written_again = container.is_from_start(file) and not (container.claim_mounts and _DATA_WORDS & {*folder.split("/")})
    is_rendered = not is_at_data_place and (is_written_again or "etc" in folder.split("/"))
    if is_synced(container, mount):
        return "no data"
    if is_rendered:  # the next start would make another key
        return "doubtful" if _KEY_FILE.search(basename(file.path)) else "no data"
    is_from_use = file.size and not container.is_from_start(file) and not _is_hidden_in_a_home(container, file)
    return "data" if mount.kind != OWN_FILES or data_folder(folder) or is_from_use else "doubtful"


def _is_hidden_in_a_home(container: Container, file: File) -> bool:
    """Whether a file is where shells and command-line clients leave their settings. A user without an entry in /etc/passwd has the home `/`."""
    home = container.program.variables.get("HOME", "").rstrip("/")
    return bool(_HIDDEN_IN_A_HOME.match(file.path)) or file.path.startswith(f"{home}/.")


def _is_in_own_folder(container: Container, file: File) -> bool:
    """Whether a file is where its program keeps things in a home folder. n8n makes the key to its database there, at its first start."""
    found = _FOLDER_IN_A_HOME.match(file.path)
    return found is not None and found[1].lower() in (container.workload, *re.split(r"[/:@]", container.program.image))


def _is_cache(folder: str, mount: Mount) -> bool:
    return bool(_IN_CACHE.match(f"{folder}/") or {"cache", "caches"} & {*map(_last_word, folder.split("/")), *_scratch_words_of(mount)})


def is_scratch(folder: str, mount: Mount) -> bool:
    return bool(_IN_SKIPPED.match(f"{folder}/") or _SCRATCH_WORDS & {*map(_last_word, folder.split("/")), *_scratch_words_of(mount)})


def _scratch_words_of(mount: Mount) -> set[str]:
    """`model-cache` and `tmp-data` have no data. `time-log-data` and `temp-sensor-db` begin with the name of an app."""
    return {_last_word(mount.volume), mount.volume.rpartition("-")[0]}


def is_data_volume(mount: Mount) -> bool:
    """A volume at `etc`, or a volume `config` below it, only lets a container with a read-only image write its settings."""
    words = _DATA_WORDS - {"config"} if "etc" in mount.folder.split("/") else _DATA_WORDS
    return basename(mount.folder) != "etc" and bool(words & {_last_word(mount.volume), _last_word(basename(mount.folder))})


def may_be_a_store(container: Container, mount: Mount) -> bool:
    """For an emptyDir that could not be read. A volume for settings is usually filled at each start."""
    return container.has_access and is_data_volume(mount) and "config" not in f"{mount.volume} {basename(mount.folder)}"


def is_synced(container: Container, mount: Mount) -> bool:
    return any(_SYNCS_FILES.search(program.image) for program in container.users_of(mount))


def data_folder(folder: str) -> str:
    """The outermost folder of a path that is named like a place for data, or ""."""
    if folder == "/":
        return ""
    is_named = _last_word(basename(folder)) in _DATA_WORDS or dirname(folder) == "/var/lib"
    return data_folder(dirname(folder)) or (folder if is_named else "")


def _last_word(name: str) -> str:
    return re.split(r"[-_. ]", name.lower())[-1]
