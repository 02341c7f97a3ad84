"""The lab's side of each running command of `migrate`: its connections, its waits, and the replies that it gets.

Reproduces facts/ceph#commands-that-hang and facts/simplifications#faults.
"""

import json
import socket
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from email.utils import formatdate
from typing import Any

from portkey_migrate.lab.api.lists import Watch
from portkey_migrate.lab.calls import Call
from portkey_migrate.lab.connection import http1
from portkey_migrate.lab.connection.frames import Header, Unpacker
from portkey_migrate.lab.connection.http1 import Requests
from portkey_migrate.lab.pve.endpoints import CLUSTER
from portkey_migrate.lab.world import Simulation

# ---- sessions ----
# The connections of `migrate`: each command is a session, each of its threads an actor, each of its connections to an API a channel.


@dataclass
class Channel:
    id: int
    cluster: str
    requests: Requests = field(default_factory=Requests)
    unread: bytearray = field(default_factory=bytearray)  # not read by `migrate` yet
    end: str = ""  # "eof" or "reset", after `out`


@dataclass
class Actor:
    """One thread of `migrate`. It either runs, or waits for the lab's answer to one message."""

    session: Session
    name: str
    sock: socket.socket | None = None  # None: announced, but not connected yet
    unpacker: Unpacker = field(default_factory=Unpacker)
    waiting_for: Header | None = None  # the message whose answer it waits for
    until: float | None = None  # the lab's time at which it is woken in any case
    ready: tuple[Header, bytes] | None = None  # the answer that it gets when its turn comes
    running_since: float = 0.0  # real time of the last answer
    call: Call | None = None  # the fetch or command that it waits for
    sleep_seconds: float = 0.0  # its last sleep, until it is known whether that counts
    sleep_started: float = 0.0
    saw_no_change: bool = False  # it has read something again since then, and nothing had changed
    last_seen: dict[str, bytes] = field(default_factory=dict)  # place → what it read there last


@dataclass
class Session:
    id: str
    number: int
    actors: dict[str, Actor] = field(default_factory=dict)
    channels: dict[int, Channel] = field(default_factory=dict)


def is_waiting(actor: Actor) -> bool:
    """Whether it waits and has no answer yet."""
    return actor.waiting_for is not None and actor.ready is None


# ---- waits ----
# Measures how long `migrate` waited by its own choice.
# A fixed delay counts in full. Of a poll, only the last interval counts, before the read that returned a change. A watch does not count.

#: Metadata of a list that changes although no object has changed.
_IGNORED_METADATA = ("resourceVersion", "continue", "remainingItemCount")


def _result(body: bytes) -> Any:
    """The result of a read, without the version of a list."""
    try:
        content: Any = json.loads(body)
    except ValueError:
        return body
    if isinstance(content, dict) and "items" in content:
        return [content["items"], {key: value for key, value in content.get("metadata", {}).items() if key not in _IGNORED_METADATA}]
    return content


def record_read(world: Simulation, actor: Actor, place: str, body: bytes) -> None:
    """An actor has read something. If that has changed during its sleep, the sleep counts."""
    previous = actor.last_seen.get(place)
    actor.last_seen[place] = body
    if not actor.sleep_seconds or previous is None:
        return
    if previous == body or _result(previous) == _result(body):
        actor.saw_no_change = True
        return
    world.chosen_waits.append((actor.sleep_started, actor.sleep_seconds))
    actor.sleep_seconds = 0.0


def finish_sleep(world: Simulation, actor: Actor) -> None:
    """An actor does something else. A sleep with only unchanged reads after it was part of a poll and does not count.

    A sleep without a read after it was a fixed delay and counts.
    """
    if actor.sleep_seconds and not actor.saw_no_change:
        world.chosen_waits.append((actor.sleep_started, actor.sleep_seconds))
    actor.sleep_seconds = 0.0


# ---- replies ----
# Delivers replies, watch events and broken connections to the actors of `migrate`.

#: The result of `ssh` when the connection breaks: the command may have run (facts/k3s#commands-on-a-machine).
_DISCONNECTED: dict[str, Any] = {"code": 255, "stdout": "", "stderr": "client_loop: send disconnect: Broken pipe\r\n"}
#: The result of `rbd` and `ceph` if they get no answer: the outcome is unknown (facts/ceph#commands-that-hang).
_CEPH_TIMED_OUT: dict[str, Any] = {"code": 110, "stdout": "", "stderr": "rbd: couldn't connect to the cluster!\nrbd: (110) Connection timed out\n"}
#: The result of talosctl, kubectl and helm, which report the error of their HTTP or gRPC connection (facts/talos#output-of-talosctl).
_DEADLINE_EXCEEDED: dict[str, Any] = {
    "code": 1,
    "stdout": "",
    "stderr": "error: rpc error: code = DeadlineExceeded desc = context deadline exceeded\n",
}
_WITHOUT_ANSWER = {"ssh": _DISCONNECTED, "rbd": _CEPH_TIMED_OUT, "ceph": _CEPH_TIMED_OUT}


class ReplyDelivery:
    """The simulation's link to the actors. Replies for a session that has ended are dropped."""

    def __init__(self, world: Simulation, sessions_: dict[str, Session], set_answer: Callable[..., None]) -> None:
        self.world, self.sessions, self.set_answer = world, sessions_, set_answer

    def send_channel_data(self, actor: Actor, channel: Channel) -> None:
        if channel.unread:
            body = bytes(channel.unread)
            channel.unread.clear()
            self.set_answer(actor, {"got": "bytes"}, body)
        else:
            self.set_answer(actor, {"got": channel.end})

    def deliver_reply(self, call: Call) -> None:
        session = self.sessions.get(call.session)
        if session is None:
            return
        actor = session.actors.get(call.actor)
        if call.kind != "api":
            self._return_result(call, actor)
            return
        channel = session.channels.get(call.channel)
        if channel is None:
            return
        refused = call.note.get("refused")
        if refused is not None and call.cluster == CLUSTER:
            # The answer comes from the server in front of Proxmox's API, so nothing of that API is in it.
            channel.unread += http1.answer(596, {}, b"", "Broken pipe")
        elif refused is not None:
            channel.unread += http1.answer(refused.status, refused.headers, refused.body)
        elif isinstance(call.response, Watch):
            channel.unread += http1.stream(200, call.response.headers)
        else:
            headers = {**call.response.headers, "Date": formatdate(self.world.now, usegmt=True)}
            channel.unread += http1.answer(call.response.status, headers, call.response.body, call.response.reason)
            if actor is not None and not (call.mutating or call.aside):
                record_read(self.world, actor, f"{call.cluster} {call.note['target']}", call.response.body)
        self._notify_readers(session, channel)

    def _return_result(self, call: Call, actor: Actor | None) -> None:
        """Returns the result of a fetch or a command to the actor that waits for it."""
        if actor is None or actor.call is not call:
            return
        actor.call = None
        if call.kind == "fetch":
            reply: Mapping[str, Any] = {"status": 0, "headers": {}, "certificate": "", "error": "the connection was cut"}
            body = b""
            if call.response is not None and "refused" not in call.note:
                reply = call.response
                body = reply["body"].encode()
            place = f"{call.request['address']} {call.request['host']}{call.request['path']}"
            record_read(self.world, actor, place, f"{reply['status']}".encode() + body)
            self.set_answer(actor, {key: reply[key] for key in ("status", "headers", "certificate", "error")}, body)
            return
        result = call.response or _WITHOUT_ANSWER.get(call.request["argv"][0], _DEADLINE_EXCEEDED)
        record_read(self.world, actor, " ".join(call.request["argv"]), result["stdout"].encode())
        self.set_answer(actor, {"code": result["code"], "stdout": result["stdout"], "stderr": result["stderr"]})

    def deliver_disconnect(self, call: Call) -> None:
        session = self.sessions.get(call.session)
        if session is not None and call.kind == "run":
            call.response = None  # its answer, if there was one, is lost
            self._return_result(call, session.actors.get(call.actor))
        elif session is not None and (channel := session.channels.get(call.channel)):
            channel.end = "reset"
            self._notify_readers(session, channel)

    def deliver_events(self, call: Call, data: bytes, *, ended: bool) -> None:
        session = self.sessions.get(call.session)
        channel = session.channels.get(call.channel) if session is not None else None
        if session is None or channel is None:
            return
        if data:
            channel.unread += http1.chunk(data)
        if ended:
            channel.unread += http1.chunk(b"")
        self._notify_readers(session, channel)

    def _notify_readers(self, session: Session, channel: Channel) -> None:
        for actor in session.actors.values():
            if is_waiting(actor) and actor.waiting_for is not None and actor.waiting_for["do"] == "want" and actor.waiting_for["chan"] == channel.id:
                self.send_channel_data(actor, channel)
