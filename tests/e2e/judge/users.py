"""Users: they ask each address of an app by its name, five times a second, and remember every answer."""

import threading
import time
from dataclasses import dataclass

import requests

from tests.e2e.site.waiting import Repeated

PATIENCE = 30  # seconds; a busy computer must not look like an app that is down


@dataclass(frozen=True)
class Answer:
    sent: float
    ended: float
    status: int  # 0: no answer
    content: dict

    @property
    def node(self):
        return self.content.get("node")


def ask(method, url):
    """One request on a connection of its own, for which the name is looked up again."""
    sent = time.time()
    try:
        response = requests.request(method, url, timeout=PATIENCE, allow_redirects=False)
        is_json = response.content.startswith(b"{")
        status, content = response.status_code, response.json() if is_json else {"text": response.text.strip()}
    except requests.RequestException as error:
        status, content = 0, {"error": type(error).__name__}
    return Answer(sent, time.time(), status, content)


class User:
    """Sends a POST to an address again and again, and does not wait for one answer before the next request."""

    def __init__(self, url):
        self.url = url
        self.answers = []
        self._requests = []
        self._sender = Repeated(self._send, 0.2)

    def _send(self):
        request = threading.Thread(target=lambda: self.answers.append(ask("POST", self.url)), daemon=True)
        request.start()
        self._requests = [*(earlier for earlier in self._requests if earlier.is_alive()), request]

    def saved_ids(self):
        """The writes that the app has acknowledged."""
        return {answer.content["id"] for answer in list(self.answers) if answer.status == 200 and "id" in answer.content}

    def wait_for_answers(self):
        """Returns when each request that was sent so far has ended."""
        for request in self._requests:
            request.join()

    def stop(self):
        self._sender.stop()
        self.wait_for_answers()
