"""Waiting for real programs. The limits only end a test that hangs, so they are far above what a slow machine needs."""

import threading
import time
import traceback


def wait_for(what, condition, seconds=240):
    """Returns the first true result of `condition`. An OSError, such as a refused connection, counts as false."""
    deadline, last = time.monotonic() + seconds, None
    while time.monotonic() < deadline:
        try:
            if last := condition():
                return last
        except OSError as error:
            last = error
        time.sleep(0.2)
    raise TimeoutError(f"waited {seconds} s for {what}; last result: {last!r}")


class Repeated:
    """Calls a function again and again in a thread, until `stop`. A server that does not answer is asked again the next time."""

    def __init__(self, function, interval):
        self._stopped = threading.Event()
        self._failure = ""
        self._thread = threading.Thread(target=self._loop, args=(function, interval), daemon=True)
        self._thread.start()

    def _loop(self, function, interval):
        while not self._stopped.is_set():
            try:
                function()
            except OSError:
                pass
            except Exception:  # noqa: BLE001 - `stop` raises it in the test
                self._failure = traceback.format_exc()
                return
            self._stopped.wait(interval)

    def stop(self):
        self._stopped.set()
        self._thread.join()
        assert not self._failure, self._failure
