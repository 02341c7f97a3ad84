"""dnsmasq as the DNS server of a home."""

from tests.e2e import programs
from tests.e2e.site import images


def image(name):
    layer = images.Layer(programs.app_folder(name))
    layer.copy(layer.root / "usr/sbin/dnsmasq")
    layer.add_folder("var/run")
    return images.manifest([images.busybox(), layer.store()], Entrypoint=["dnsmasq", "--keep-in-foreground"])
