"""The search for the owner's services, timers and cron jobs, run by a real shell on a directory that stands for the node."""

import re
import subprocess
from collections.abc import Mapping
from pathlib import Path

import pytest

from portkey_migrate.systems.k3s.own_jobs import OwnJobs, read_own_jobs

pytestmark = pytest.mark.world("subprocess")

NIGHTLY = "0 3 * * * root backup --password secret\n"
SCRIPT = "#!/bin/sh\n"
UNITS = "etc/systemd/system"
OF_PACKAGES = {
    "etc/crontab": "SHELL=/bin/sh\n# * * * * * user command\n17 * * * * root cd / && run-parts --report /etc/cron.hourly\n",
    "etc/cron.d/e2scrub_all": NIGHTLY,
    "etc/cron.d/e2scrub_all.dpkg-old": NIGHTLY,
    "etc/cron.d/popularity-contest": NIGHTLY,
    "etc/cron.daily/logrotate": SCRIPT,
    "usr/lib/systemd/system/fstrim.timer": "",
    f"{UNITS}/snap.certbot.renew.timer": "[Unit]\nX-Snappy=yes\n",
    f"{UNITS}/snap.lxd.daemon.service": "[Unit]\nX-Snappy=yes\n",
    "sys/fs/cgroup/system.slice/snap.lxd.daemon.service/cgroup.procs": "7\n",
}
TIMERS_OF_PACKAGES = {
    f"{UNITS}/timers.target.wants/fstrim.timer": "usr/lib/systemd/system/fstrim.timer",
    f"{UNITS}/timers.target.wants/snap.certbot.renew.timer": f"{UNITS}/snap.certbot.renew.timer",
}


def jobs_of(root: Path, files: Mapping[str, str], links: Mapping[str, str]) -> OwnJobs:
    packages = {"var/lib/dpkg/info/base.list": "".join(f"{root}/etc/{name}\n" for name in ("crontab", "cron.d/e2scrub_all", "cron.daily/logrotate"))}
    for name, text in {**OF_PACKAGES, **packages, **files}.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
        (root / name).chmod(0o755 if text == SCRIPT else 0o644)
    for name, target in {**TIMERS_OF_PACKAGES, **links}.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).symlink_to(root / target)

    def read(line: str) -> str:
        moved = re.sub(r"""(?<=[ "^])(?=/(etc|var|sys|home|usr)/)""", str(root), line.replace("~root", str(root)))
        return subprocess.run(["sh", "-c", moved], capture_output=True, text=True, check=True).stdout.replace(str(root), "")

    return read_own_jobs(read)


def test_jobs_of_packages_and_jobs_that_are_off_are_not_named(tmp_path: Path) -> None:
    files = {
        "var/spool/cron/crontabs/pi": f"MAILTO=pi\n# {NIGHTLY}",
        "etc/cron.d/old": f"#{NIGHTLY}",
        "etc/cron.daily/notes": "not executable",
        f"{UNITS}/disabled.timer": "",
        f"{UNITS}/stopped.service": "",
    }
    assert jobs_of(tmp_path, files, {f"{UNITS}/timers.target.wants/deleted.timer": f"{UNITS}/deleted.timer"}) == ([], [])


def test_cron_jobs_of_the_owner_are_named_by_their_files(tmp_path: Path) -> None:
    files = {
        "etc/crontab": OF_PACKAGES["etc/crontab"] + NIGHTLY,
        "var/spool/cron/root": "@daily backup\n",
        "var/spool/cron/crontabs/pi": "  */5 * * * * update-dns\n",
        "etc/cron.d/backup": NIGHTLY,
        "etc/cron.weekly/copy photos": SCRIPT,
    }
    assert jobs_of(tmp_path, files, {}).cron_files == [f"/{name}" for name in files]


def test_running_services_and_enabled_timers_of_the_owner_are_named(tmp_path: Path) -> None:
    of_user = "home/pi/.config/systemd/user"
    files = dict.fromkeys([f"{UNITS}/restic@.timer", f"{of_user}/sync.timer", f"{UNITS}/snap.mine.service"], "")
    files["sys/fs/cgroup/system.slice/snap.mine.service/cgroup.procs"] = "8\n"
    links = {
        f"{UNITS}/timers.target.wants/restic@nas.timer": f"{UNITS}/restic@.timer",
        f"{of_user}/timers.target.wants/sync.timer": f"{of_user}/sync.timer",
    }
    assert jobs_of(tmp_path, files, links).units == ["snap.mine.service", "restic@nas.timer", "sync.timer"]
