"""The packages of the real apps and of their clients, which `programs.py` installs into the cache."""

from pathlib import Path
from typing import NamedTuple


class Packages(NamedTuple):
    """The packages of one image. They share a folder, in which each file has the path that it has in the image."""

    debian: tuple[str, ...] = ()  # unpacked, with those of their dependencies that this machine lacks
    conda: tuple[str, ...] = ()  # in usr/local
    pypi: tuple[str, ...] = ()  # for the Python of `conda`, without their dependencies
    npm: tuple[str, ...] = ()


HOME_ASSISTANT = tuple(line for line in Path(__file__).with_name("home_assistant.txt").read_text().splitlines() if not line.startswith("#"))
WORDPRESS = ("wordpress", "wordpress-theme-twentytwentythree", "libjs-cropper", "libjs-underscore", "php-getid3")
APACHE_WITH_PHP = ("apache2-bin", "libapache2-mod-php8.2", "php8.2-common", "php8.2-mysql", "php8.2-opcache", "php8.2-xml")
PACKAGES = {
    "dnsmasq": Packages(debian=("dnsmasq-base",)),
    "home-assistant": Packages(conda=("python=3.14.8", "pip"), pypi=HOME_ASSISTANT),
    "mongodb": Packages(conda=("mongodb=8.3.7",)),
    "mosquitto": Packages(debian=("mosquitto",)),
    "node-red": Packages(conda=("nodejs=22.22.3",), npm=("node-red@5.0.7",)),
    "ntfy": Packages(conda=("ntfy=2.21.0",)),
    "prometheus": Packages(conda=("prometheus=2.34.0",)),  # Debian's Prometheus refuses kubernetes_sd_configs
    "redis": Packages(debian=("redis-tools",)),
    "syncthing": Packages(conda=("syncthing=2.0.15",)),
    "valkey": Packages(conda=("valkey-server=9",)),
    "vault": Packages(conda=("vault=2.0.1",)),
    "wordpress": Packages(debian=(*WORDPRESS, *APACHE_WITH_PHP)),
}
RQ = ("rq==3.1.0", "redis==8.2.1", "click==8.5.1", "croniter==8.0.1", "python-dateutil==4.0.0", "tzdata==2026.6", "async-timeout==4.0.3")
CLIENT_LIBRARIES = (*RQ, "dnspython==2.9.2", "paho-mqtt==2.2.0", "pymongo==4.20.3", "websocket-client==1.9.2")
