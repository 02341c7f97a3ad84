"""Asks a node for the systemd services, timers and cron jobs that no package has installed (facts/k3s#programs-beside-k3s)."""

from collections.abc import Sequence
from typing import NamedTuple

from portkey_migrate.core.text import visible
from portkey_migrate.systems.k3s.k3s_service import Read

#: Snap writes its units where an owner does.
_IS_OF_A_SNAP = 'grep -qsx X-Snappy=yes "$unit"'
#: Packages keep their units in /usr/lib, and `systemctl enable` only links to them. A unit that runs has a control group.
_SERVICES = (
    f'for unit in /etc/systemd/system/*.service; do [ -L "$unit" ] || {_IS_OF_A_SNAP} || '
    '! grep -qs . "/sys/fs/cgroup/system.slice/${unit##*/}/cgroup.procs" || echo "${unit##*/}"; done'
)
_TIMERS = (
    "for unit in /etc/systemd/system/*.wants/*.timer ~root/.config/systemd/user/*.wants/*.timer /home/*/.config/systemd/user/*.wants/*.timer; do "
    'case $(readlink -f "$unit") in /usr/lib/*|/lib/*) continue;; esac; '
    f'[ ! -f "$unit" ] || {_IS_OF_A_SNAP} || echo "${{unit##*/}}"; done'
)
#: The file names alone are printed, because a job's command can contain a password. /etc/crontab comes with lines that start /etc/cron.daily etc.
_HAS_JOB = """grep -sE '^[[:space:]]*-?[0-9*@]' "$file" | grep -qvE '(run-parts|run-crons).*cron[.](hourly|daily|weekly|monthly|yearly)|/run-crons'"""
_CRONTABS = f'for file in /etc/crontab /var/spool/cron/* /var/spool/cron/crontabs/* /var/spool/cron/tabs/*; do ! {_HAS_JOB} || echo "$file"; done'
_IS_PACKAGED = '{ echo "$of_dpkg" | grep -xF "$file" || rpm -qf "$file" || pacman -Qo "$file"; } >/dev/null 2>&1'
_CRON_FILES = (
    "of_dpkg=$(grep -sh '^/etc/cron' /var/lib/dpkg/info/*.list); for file in /etc/cron.*/*; do "
    "case $file in *~|*.dpkg-*|*.rpmnew|*.rpmsave|*/popularity-contest) continue;; "  # that package generates its file
    f'*/cron.d/*) {_HAS_JOB};; *) [ -f "$file" ] && [ -x "$file" ];; esac || continue; '
    f'{_IS_PACKAGED} || echo "$file"; done'
)
_LINE = f"{_SERVICES}; {_TIMERS}; {_CRONTABS}; {_CRON_FILES}"


class OwnJobs(NamedTuple):
    """What the owner has told a node to run, including K3s."""

    units: Sequence[str]  # running services, and enabled timers
    cron_files: Sequence[str]


def read_own_jobs(read: Read) -> OwnJobs:
    names = [visible(line) for line in dict.fromkeys(read(_LINE).splitlines()) if line]
    return OwnJobs([name for name in names if not name.startswith("/")], [name for name in names if name.startswith("/")])
