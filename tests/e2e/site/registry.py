"""The site's image registry, which has an image for every name and can only be pulled from."""

import re
import threading
from functools import cache
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler

from tests.e2e import apps
from tests.e2e.apps.packages import PACKAGES
from tests.e2e.site import images

NAME = "registry.home.arpa"
PORT = 5000
#: The app whose function `image` makes the image of this name.
APP_IMAGES = {name: name for name in PACKAGES} | {"eclipse-mosquitto": "mosquitto", "mongo": "mongodb", "rq": "redis", "valkey": "redis"}


@cache
def _image(name):
    return apps.load(APP_IMAGES[name]).image(name) if name in APP_IMAGES else images.by_name(name)


class Registry:
    """Only the last part of an image's name counts: ghcr.io/home/web:1 has the name "web" and the tag "1"."""

    def __init__(self):
        self.is_on = True
        self.unanswered = []  # the paths that were asked for while the registry was off
        self._moved_tags = {}
        self._building = threading.Lock()

    def switch_off(self):
        """From now on each request ends without an answer, also on a connection that is already open."""
        self.is_on = False

    def switch_on(self):
        self.is_on = True

    def digest(self, name, tag):
        with self._building:
            return self._moved_tags.get((name, tag)) or _image(name)

    def move_tag(self, name, tag, *, to=None, **variables):
        """Lets a tag lead to the image named `to`, or to its present image, with more variables. Returns the new digest."""
        self._moved_tags[name, tag] = images.with_variables(self.digest(to or name, tag), variables)
        return self.digest(name, tag)

    def reset(self):
        self.switch_on()
        self.unanswered.clear()
        self._moved_tags.clear()

    def handler(self):
        return type("Handler", (_Pull,), {"registry": self})


class _Pull(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    registry: Registry

    def do_GET(self):
        if not self.registry.is_on:
            self.registry.unanswered.append(self.path)
            self.close_connection = True
            return
        request = re.fullmatch(r"/v2/.*?([^/]+)/(?:manifests|blobs)/([^/?]+)(?:\?.*)?", self.path)
        name, reference = request.groups() if request else ("", "sha256:")
        digest = reference if reference.startswith("sha256:") else self.registry.digest(name, reference)
        content = images.blobs.get(digest, b"")
        self.send_response(HTTPStatus.OK if content else HTTPStatus.NOT_FOUND)
        self.send_header("Content-Type", images.MEDIA_TYPE + "manifest.v1+json" if "/manifests/" in self.path else "application/octet-stream")
        self.send_header("Content-Length", str(len(content)))
        self.send_header("Docker-Content-Digest", digest)
        self.end_headers()
        if self.command == "GET":
            self.wfile.write(content)

    do_HEAD = do_GET  # noqa: N815 - http.server calls this name

    def log_message(self, *_arguments):
        pass
