"""Reads and writes the files of Traefik's resolvers with `kubectl exec`.

Their content stays in memory. It travels only through standard input and output, and into the encrypted export of one evening.
"""

import json
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, NamedTuple, cast

from portkey_migrate.core.cluster.context import Context, is_ready
from portkey_migrate.core.errors import NoReply, SendRefused, Unreachable
from portkey_migrate.core.model import CLUSTERS, Change, Observation, Plan, Ref
from portkey_migrate.core.model.answers import Certificate
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.tasks import COPY_TRAEFIK_CERTIFICATES
from portkey_migrate.core.ports import TIMED_OUT, CommandResult, System
from portkey_migrate.core.text import visible
from portkey_migrate.inspection.workloads.in_containers import exec_in
from portkey_migrate.traffic.acme import contents
from portkey_migrate.traffic.acme.contents import Content
from portkey_migrate.traffic.acme.resolvers import Traefik, counterpart, traefiks_of
from portkey_migrate.traffic.acme.served import presented
lazy from portkey_migrate.systems.kube.exported import ExportedKube

SYSTEM = "traefik-certificates"
IS_CURRENT = "is-current"
_TIMEOUT = 60.0  # seconds
_KILLED = 137  # the exit status of a command whose container has ended
_END = "end of the file"  # `kubectl exec` can lose the end of its output, and still report success
_READ = f'set -e; if [ -e "$1" ]; then cat "$1"; fi; echo "{_END}"'
#: Each file is one line of the input. A new Pod would lose an `emptyDir`, so only the container restarts.
_WRITE = """\
set -e
if [ "$(cat /proc/1/comm)" != traefik ]; then
  echo "Traefik is not the first process of its container, so it cannot be restarted" >&2
  exit 1
fi
umask 077
for file; do
  IFS= read -r content
  printf '%s\\n' "$content" >"$file"
  chmod 600 "$file"
done
echo written
kill 1
"""


class Offer(NamedTuple):
    """What one resolver of K3s has."""

    traefik: Traefik
    resolver: str  # as its file spells it
    content: Mapping[str, Any]

    def __repr__(self) -> str:
        return f"resolver {self.resolver} of {self.traefik.name}"


def task_for_certificates(plan: Plan) -> str:
    return next((task.name for task in plan.tasks.values() if task.method == COPY_TRAEFIK_CERTIFICATES), "")


def ready_pod(context: Context, side: str, traefik: Traefik) -> Mapping[str, Any] | None:
    """Traefik's chart allows only one Pod with a resolver."""
    return next(filter(is_ready, context.pods(traefik.workload.ref(side))), None)


def offers(context: Context) -> list[Offer]:
    """Each resolver of K3s that has a valid certificate. Raises `Unreachable` if a file cannot be read."""

    def read() -> Iterator[Offer]:
        for traefik in traefiks_of(context, "source"):
            for resolver, content in _of_k3s(context, traefik).items():
                if contents.valid_certificates(content, context.now()):
                    yield Offer(traefik, resolver, content)

    return context.remembered("resolvers of K3s", lambda: list(read()))


def for_the_export(context: Context) -> dict[str, Content]:
    """What `export-k3s` saves, by workload."""
    on_k3s = traefiks_of(context, "source") if task_for_certificates(context.plan) else ()
    return {str(traefik.workload): _of_k3s(context, traefik) for traefik in on_k3s}


def _of_k3s(context: Context, traefik: Traefik) -> Content:
    """A file keeps the resolvers that were removed or have another file by now."""
    if "source" not in context.sides:
        saved = cast("ExportedKube", context.system("source")).certificates() if context.plan.moves_at_once else {}
        if str(traefik.workload) not in saved:
            raise Unreachable(f"K3s is decommissioned, and no export has the certificates of {traefik.name}")
        return dict(saved[str(traefik.workload)])
    found: Content = {}
    for file in dict.fromkeys(traefik.files.values()):
        found |= {name: content for name, content in _read(context, "source", traefik, file).items() if traefik.files.get(name.lower()) == file}
    return found


def _read(context: Context, side: str, traefik: Traefik, file: str) -> Content:
    what = f"{file} of {traefik.name} on {CLUSTERS[side]} cannot be read"
    pod = ready_pod(context, side, traefik)
    if pod is None:
        raise Unreachable(f"{what}: it has no ready Pod")
    result = context.run([*exec_in(context, side, pod, traefik.container), "sh", "-c", _READ, "sh", file], _TIMEOUT)
    if result.code or not result.stdout.endswith(f"{_END}\n"):
        raise Unreachable(f"{what}: {_problem(result)}")
    content = contents.parsed(result.stdout.removesuffix(f"{_END}\n"))
    if content is None:
        raise Unreachable(f"{what}: it is not in the format of Traefik 2 and 3")
    return content


def _problem(result: CommandResult) -> str:
    lines = [line for line in result.stderr.splitlines() if line.strip() and not line.startswith("command terminated")]
    return visible(lines[-1])[-300:] if lines else "the output is incomplete"


@dataclass(frozen=True, repr=False)
class Update:
    """The files of a Traefik of Talos, with what K3s has for them."""

    files: dict[str, Content]
    missing: list[Certificate]  # those of K3s that the files lack now
    expected: list[Certificate]  # all those of K3s


def update_for(context: Context, traefik: Traefik) -> Update:
    on_talos = traefiks_of(context, "target")
    now = context.now()
    update = Update({}, [], [])
    for offer in (offer for offer in offers(context) if counterpart(offer.traefik, offer.resolver.lower(), on_talos) == traefik):
        file = traefik.files[offer.resolver.lower()]
        if file not in update.files:
            update.files[file] = _read(context, "target", traefik, file)
        own = update.files[file].get(offer.resolver, {})
        update.files[file][offer.resolver] = contents.merged(offer.content, own, now)
        update.missing.extend(certificate for _, certificate in contents.newer(offer.content, own, now))
        update.expected.extend(certificate for _, certificate in contents.valid_certificates(offer.content, now))
    return update


def traefik_at(ref: Ref, context: Context) -> Traefik:
    """The Traefik of Talos that an object of this system stands for."""
    key = ObjectKey(ref.kind, ref.namespace, ref.name)
    found = next((traefik for traefik in traefiks_of(context, "target") if traefik.workload == key), None)
    if found is None:
        raise Unreachable(f"{ref.kind} {ref.namespace}/{ref.name} on Talos runs no Traefik with a resolver any more")
    return found


def outdated(context: Context, traefik: Traefik) -> list[Certificate]:
    """The certificates of K3s that a Traefik of Talos lacks in its files, or else is seen not to serve."""
    update = update_for(context, traefik)
    return update.missing or presented(context, traefik, update.expected).wrong


class Stores(System):
    """The files of each Traefik of Talos, as one object with the kind, the namespace and the name of its workload."""

    def __init__(self, new_context: Callable[[], Context]) -> None:
        self._new_context = new_context

    def read(self, ref: Ref) -> Observation:
        context = self._new_context()
        return Observation({IS_CURRENT: not outdated(context, traefik_at(ref, context))}, "1")

    def send(self, change: Change, observed: Observation, token: str) -> str:
        """It reads both sides again and keeps the newer certificates, so a repeated or delayed call loses nothing."""
        context = self._new_context()
        assert context.ports is not None  # noqa: S101 (the context of a connection has them)
        traefik = traefik_at(change.ref, context)
        files = update_for(context, traefik).files
        *kubectl, separator = exec_in(context, "target", ready_pod(context, "target", traefik) or {}, traefik.container)
        lines = "".join(f"{json.dumps(content)}\n" for content in files.values())
        result = context.ports.run([*kubectl, "--stdin", separator, "sh", "-c", _WRITE, "sh", *files], _TIMEOUT, lines)
        if result.stdout.split() == ["written"]:  # the end of the container can also end the command
            return ""
        if result.code in (0, TIMED_OUT, _KILLED):
            raise NoReply(f"{traefik.name} has not confirmed its new certificates")
        raise SendRefused(result.code, "exec", f"the certificates cannot be written in {traefik.name} on Talos: {_problem(result)}")
