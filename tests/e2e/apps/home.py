"""The home that the real apps share: they run on K3s, their clients write, and all that goes wrong is collected."""

import time
import traceback
from contextlib import contextmanager

import requests

from portkey_migrate.core.cluster.names import ENTRANCE, ENTRANCE_LABEL, RELAY_LABEL
from tests.e2e import apps
from tests.e2e.case import CASES
from tests.e2e.judge import Outage, announced_downtimes, unexcused
from tests.e2e.judge.witness import Witness
from tests.e2e.site.waiting import wait_for

LOADING = 60  # seconds for which an app that is ready may still be loading its parts
#: Traefik's own answers while it has not yet learnt of a route, or of its Pod.
NOT_ROUTED = ("404 page not found\n", "no available server\n")


def say(text):
    print(f"== {time.strftime('%T')} {text}", flush=True)  # noqa: T201 - pytest shows it


class Home:
    def __init__(self, case, names, stack):
        """Deploys these apps and those that they call, and starts their clients. `stack`: an ExitStack, which ends them."""
        self.case = case
        self.faults = []
        self.clients = {}
        for name in names:
            for needed in (name, *apps.load(name).Users.needs):
                self.clients[needed] = apps.load(needed).Users(needed, case)
        case.source.kubectl("apply", *(f"--filename={CASES / 'apps' / name}.yaml" for name in self.clients))
        for cluster in case.clusters if "prometheus" in self.clients else ():
            stack.callback(cluster.kubectl, "delete", "clusterrole,clusterrolebinding", "prometheus", "--ignore-not-found")
        self._point_names_to(case.source)
        for client in self.clients.values():
            client.before_ready()
        case.source.wait_for_workloads(*self.clients, seconds=900)
        self._witness = Witness()
        stack.callback(self._witness.stop)
        for client in self.clients.values():
            stack.callback(client.stop)
            with self.attending(client):
                self._wait_for_route(client)
                client.set_up()
                client.start()
                self.wait_for_writes(client)
                client.answers.clear()  # the first requests can come before the app listens

    def _wait_for_route(self, client):
        if self.case.source.get(f"/apis/networking.k8s.io/v1/namespaces/{client.name}/ingresses")["items"]:
            url = f"http://{client.host}/"
            wait_for(f"the route of {url}", lambda: requests.get(url, timeout=60, allow_redirects=False).text not in NOT_ROUTED)

    def _point_names_to(self, cluster):
        self.case.site.set_addresses([client.host for client in self.clients.values()], cluster.machine.address)

    def change_dns(self):
        """The names lead to Talos, and the clients connect again."""
        self._point_names_to(self.case.target)
        for client in self.clients.values():
            client.stop()
            client.start()

    def add_fault(self, client, text):
        self.faults.append(f"{client.name}: {text}")
        say(f"FAULT {self.faults[-1]}")

    @contextmanager
    def attending(self, client):
        """The client writes often meanwhile. An error becomes a fault, so that the other apps still get their turn."""
        client.is_busy = True
        try:
            yield
        except Exception:  # noqa: BLE001 - the test fails with all faults at its end
            self.add_fault(client, f"{traceback.format_exc(limit=-3)}The last request: {client.answers[-1:]}")
        finally:
            client.is_busy = False

    @staticmethod
    def wait_for_writes(client):
        before = len(client.answers)
        wait_for(f"three writes to {client.name}", lambda: sum(answer.status == 200 for answer in client.answers[before:]) >= 3)

    def check_writes(self, client, moment):
        self.wait_for_writes(client)
        acknowledged = set(client.acknowledged)
        if lost := acknowledged - set(client.stored()):
            self.add_fault(client, f"lost {len(lost)} of {len(acknowledged)} acknowledged writes {moment}")
            client.acknowledged -= lost

    def check_requests(self, client):
        """Judges the requests since the last call. As for the judge, a downtime excuses them if a busy computer made it outlast the wait."""
        answers = list(client.answers)
        del client.answers[: len(answers)]
        downtimes = announced_downtimes(self.case.json("history")).get(client.name, ())
        failed = [answer for answer in answers if answer.status != 200]
        lengths = ", ".join(f"{end - start:.0f} s" for start, end in downtimes)
        say(f"{client.name}: {len(client.acknowledged)} writes, {len(failed)} of {len(answers)} requests failed, downtimes: {lengths}")
        for answer in failed[:20]:
            sent = time.strftime("%T", time.localtime(answer.sent))
            say(f"sent at {sent}, failed {answer.ended - answer.sent:.1f} s later: {answer.content['error']}")
        far_from_a_start = unexcused(failed, [Outage(start, end + LOADING) for start, end in downtimes])
        unusual = [answer for answer in failed if answer in far_from_a_start or not client.fails_at_any_restart(answer.content["error"])]
        if wrong := unexcused(unusual, [Outage(start, end, self.case.connection_wait) for start, end in downtimes]):
            self.add_fault(client, f"{len(wrong)} requests failed that should not")
            self._show_relay_logs(client)

    def _show_relay_logs(self, client):
        for cluster in self.case.clusters:
            for namespace, label in ((client.name, RELAY_LABEL), (ENTRANCE, ENTRANCE_LABEL)):
                say(cluster.kubectl("logs", f"--namespace={namespace}", f"--selector={label}", "--prefix", "--ignore-errors", "--tail=50"))

    def all_faults(self):
        return [*self.faults, *(f"two writers: {first} and {second}" for first, second in self._witness.conflicts)]
