"""Reads where a K3s machine gets the time: from timesyncd, chrony, ntpd and its leases of DHCP (facts/k3s#time-servers)."""

from __future__ import annotations

import re

_FILES = (
    "/etc/systemd/timesyncd.conf /etc/systemd/timesyncd.conf.d/*.conf /run/systemd/timesyncd.conf.d/*.conf "
    "/etc/chrony.conf /etc/chrony.d/*.conf /etc/chrony/chrony.conf /etc/chrony/conf.d/*.conf /etc/chrony/sources.d/*.sources "
    "/etc/ntp.conf /etc/ntpsec/ntp.conf /etc/openntpd/ntpd.conf "
    "/run/chrony-dhcp/* /run/ntp.conf.dhcp /run/ntpsec/ntp.conf.dhcp /run/systemd/netif/state /run/NetworkManager/devices/*"
)
LINE = f"timedatectl show -p NTPSynchronized; timedatectl show-timesync -p ServerName; grep -shiE 'ntp|server|pool' {_FILES} || true"
_SETTING = re.compile(r"(?:ServerName|NTP|FallbackNTP|dhcp4\.ntp_servers)\s*=([^#]*)|(?:servers?|pool)\s+(?:-[46]\s+)?([^\s#]+)")
_REMOTE = re.compile(r"(?!127\.|localhost$)\w[\w.:-]*", re.ASCII)  # ntpd names the machine's own clocks 127.127.x.y


def parse(text: str) -> tuple[tuple[str, ...], bool]:
    """The servers in the output of `LINE`, and whether the clock is synchronized. Pools come last, because Talos tries each address in turn."""
    settings = filter(None, (_SETTING.match(line.lstrip("\ufeff \t")) for line in text.splitlines()))
    names = dict.fromkeys(name for setting in settings for name in (setting[2] or setting[1]).split() if _REMOTE.fullmatch(name))
    return tuple(sorted(names, key=lambda name: "pool" in name)), "NTPSynchronized=yes" in text
