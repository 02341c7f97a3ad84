"""ntfy, whose users publish messages over HTTP."""

from tests.e2e import programs
from tests.e2e.site import images


def image(name):
    layer = images.Layer(programs.app_folder(name))
    layer.copy(layer.root / "usr/local/bin/ntfy")
    return images.manifest([images.busybox(), layer.store()], Entrypoint=["ntfy"])
