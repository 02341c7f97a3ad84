"""What the clients of all real apps share: they write again and again, and remember what the app has acknowledged."""

import time
import uuid
from contextlib import ExitStack
from itertools import count

import requests

from tests.e2e.judge.users import Answer
from tests.e2e.site.waiting import Repeated

PATIENCE = 240  # seconds; a request can wait for a whole downtime
IDLE_PAUSE = 15  # seconds between two writes of a user while other apps move


class Client:
    """A subclass has `write(key)`, which returns the keys that the app has acknowledged, and `stored()`, which asks the app for all keys."""

    host: str
    needs = ()  # the other apps that this app calls
    users = 1  # each waits for its answer before its next write
    pause = 0.5  # seconds between two writes of a user while this app moves

    def __init__(self, name, case):
        self.name = name
        self.case = case
        self.session = requests.Session()
        self.answers = []
        self.acknowledged = set()
        self.is_busy = False
        self._running = ExitStack()

    def ask(self, method, path, host=None, **options):
        """A request over HTTP, on a connection that stays open."""
        response = self.session.request(method, f"http://{host or self.host}{path}", timeout=PATIENCE, **options)
        if not response.ok:
            raise ConnectionError(f"{response.status_code} for {path}: {response.text[-200:]}")
        return response

    def before_ready(self):
        """What an owner does so that the new app gets ready."""

    def set_up(self):
        """What an owner does once after the installation."""

    def connect(self, stack):
        """Opens the client's connections, which the ExitStack closes."""

    def before_move(self):
        """What an owner has to change before the app can move."""

    def before_rollback(self):
        """Changes something on Talos whose old state the rollback will keep."""

    def exposed_files(self):
        """The files that a rollback has kept, and that the app gives away."""
        return []

    def fails_at_any_restart(self, error):
        """Whether the app answers with this error after each of its starts, also without a move."""
        return False

    def start(self):
        self._running.callback(self.session.close)
        self.connect(self._running)
        for _ in range(self.users):
            turns = count()
            self._running.callback(Repeated(lambda turns=turns: self._take_turn(next(turns)), self.pause).stop)

    def stop(self):
        self._running.close()

    def _take_turn(self, turn):
        if not self.is_busy and turn % round(IDLE_PAUSE / self.pause):
            return
        sent = time.time()
        try:
            self.acknowledged.update(self.write(uuid.uuid4().hex))
        except Exception as error:  # noqa: BLE001 - each library has its own errors
            self.answers.append(Answer(sent, time.time(), 0, {"error": repr(error)}))
        else:
            self.answers.append(Answer(sent, time.time(), 200, {}))
