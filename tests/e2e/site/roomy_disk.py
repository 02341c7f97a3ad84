"""A file system for the machines of a run, if the disk of this computer has too small a share free for the reserve of a trial."""

import shutil

from tests.e2e.site.network import run

_LEAST_SHARE = 0.35  # the reserve, and what a run and other programs may write meanwhile


def mount_if_needed(site):
    """Covers the empty folder of a site with a sparse image, which ends with the run. Only the logs stay on the disk of the computer."""
    logs = site / "logs"
    logs.mkdir()
    disk = shutil.disk_usage(site)
    if disk.free >= _LEAST_SHARE * disk.total:
        return
    image = site / "image"
    mounted = site / "mounted"
    mounted.mkdir()
    run("truncate", "--size=200G", image)
    run("mkfs.ext4", "-q", "-O", "^has_journal", image)
    run("mount", "--options=loop,discard,nobarrier,noinit_itable", image, mounted)
    image.unlink()
    (mounted / "logs").mkdir()
    shutil.copymode(site, mounted)
    run("mount", "--bind", logs, mounted / "logs")
    run("mount", "--rbind", mounted, site)


def keep_logs_of_pods(site):
    """Copies them out of the image, if the site has one."""
    for pods in site.glob("*/var/log/pods") if site.is_mount() else ():
        shutil.copytree(pods, site / "logs" / f"{pods.relative_to(site).parts[0]}.pods")
