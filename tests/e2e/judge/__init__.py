"""Judges a case from outside: by what users were answered, and by who could write where.

`migrate` is asked only for what it tells its operator: the downtimes and restarts that it has announced, and its reports. The judge holds it to them.
"""

import json
import math
import re
import time
from datetime import datetime
from typing import NamedTuple

from tests.e2e.judge.users import User, ask
from tests.e2e.judge.witness import Witness
from tests.e2e.site.waiting import wait_for


class Outage(NamedTuple):
    start: float
    end: float
    wait: float = 0.0  # seconds for which connections wait meanwhile

    def excuses(self, answer):
        """A request can begin to wait before the app stops."""
        return answer.sent <= self.end and self.start <= answer.ended and self.end - min(self.start, answer.sent) >= self.wait


def unexcused(answers, outages):
    """The failed requests that should have been answered."""
    return [answer for answer in answers if answer.status != 200 and not any(outage.excuses(answer) for outage in outages)]


def announced_downtimes(history):
    """The start and end of each downtime in `migrate history -o json`, by app."""
    downtimes = {}
    for transition in (entry["transition"] for entry in history["entries"] if entry["transition"]):
        of_app = downtimes.setdefault(transition["subject"].removeprefix("app/"), [])
        is_down = bool(of_app) and of_app[-1][1] == math.inf
        if transition["downFrom"] and not is_down:
            of_app.append([datetime.fromisoformat(transition["downFrom"]).timestamp(), math.inf])
        if transition["downTo"] and of_app:
            of_app[-1][1] = datetime.fromisoformat(transition["downTo"]).timestamp()
    return downtimes


def announced_restarts(history):
    """The app and the start of each commit that has ended, and in which the operator has confirmed a restart."""
    transitions = (entry["transition"] for entry in history["entries"] if entry["transition"])
    for commit in (transition for transition in transitions if transition["reaches"] == "committed" and transition["outcome"] == "done"):
        if any(row["name"].startswith("confirm") for row in commit["rows"]):
            yield commit["subject"].removeprefix("app/"), datetime.fromisoformat(commit["begun"]).timestamp()


def _fills_its_quota(workload, refusal):
    """Whether all Pods of the workload run within a quota that is exactly full. It refuses one Pod more, but would admit a replacement."""
    is_full = re.search(r"exceeded quota: .*, used: ([^\s,]+=[1-9]\w*), limited: \1$", refusal)
    return bool(is_full) and workload["status"].get("readyReplicas") == workload["spec"]["replicas"]


def _what_it_says(url):
    answer = ask("GET", url)
    return answer.status, {key: value for key, value in answer.content.items() if key != "node"}


class Judge:
    def __init__(self, addresses):
        """`addresses`: the app of each URL that users ask. The users begin once each of them answers."""
        self.addresses = addresses
        self.wait_until_served(self.apps)
        self._before = {url: _what_it_says(url) for url in addresses}
        self.users = {url: User(url) for url in addresses}
        self._witness = Witness()
        self.has_stopped = False
        self.hanging_ports = set()  # client ports from which a request may stay without an answer

    @property
    def apps(self):
        return set(self.addresses.values())

    def wait_until_served(self, apps):
        for url in (url for url, app in self.addresses.items() if app in apps):
            wait_for(f"an answer of {url}", lambda url=url: ask("GET", url).node)

    def wait_for_requests(self, count=5):
        """Lets each user get some more answers, so that the current state is seen and gets writes of its own."""
        since = time.time()
        for user in self.users.values():
            wait_for(f"answers of {user.url}", lambda user=user: sum(answer.sent > since for answer in list(user.answers)) >= count)

    def faulty_writes(self):
        for user in self.users.values():
            yield from user.faulty_writes()

    def two_writers(self):
        for first, second in sorted(self._witness.conflicts):
            yield f"two writers: {first.pod} on {first.machine} and {second.pod} on {second.machine} could both write to {first.claim}"

    def failed_requests(self, outages):
        """`outages`: those of each URL."""
        for url, user in self.users.items():
            user.wait_for_answers()
            answers = [answer for answer in list(user.answers) if answer.status or answer.client_port not in self.hanging_ports]
            if failed := unexcused(answers, outages.get(url, ())):
                yield f"failed requests: {url} failed {len(failed)} times, from {failed[0]} to {failed[-1]}. Announced: {outages.get(url)}"

    def changed_answers(self):
        for url, before in self._before.items():
            if (now := _what_it_says(url)) != before:
                yield f"changed answer: {url} answered {before}, and now answers {now}"

    @staticmethod
    def blocked_pods(cluster):
        """Offers the cluster a Pod of each workload that should run there, as a dry run."""
        for namespace in (item["metadata"]["name"] for item in cluster.get("/api/v1/namespaces")["items"] if item["status"]["phase"] == "Active"):
            for workload in (workload for workload in cluster.workloads(namespace) if workload["spec"]["replicas"]):
                template, name = workload["spec"]["template"], workload["metadata"]["name"]
                claims = [claim["metadata"]["name"] for claim in workload["spec"].get("volumeClaimTemplates", ())]
                volumes = [
                    *template["spec"].get("volumes", ()),
                    *({"name": claim, "persistentVolumeClaim": {"claimName": claim}} for claim in claims),
                ]
                pod = {"metadata": {**template["metadata"], "generateName": f"{name}-"}, "spec": {**template["spec"], "volumes": volumes}}
                response = cluster.request("POST", f"/api/v1/namespaces/{namespace}/pods?dryRun=All", pod)
                if not response.ok and not _fills_its_quota(workload, refusal := json.loads(response.text)["message"]):
                    yield f"blocked Pods: {namespace}/{name} gets no Pod on {cluster.name}: {refusal}"

    def faults(self, outages, clusters):
        """Everything that was wrong so far, one sentence each. The words before the colon name the kind of fault."""
        self.wait_for_requests()
        blocked = [fault for cluster in clusters if cluster.runs for fault in self.blocked_pods(cluster)]
        return [*self.faulty_writes(), *self.two_writers(), *self.failed_requests(outages), *self.changed_answers(), *blocked]

    def stop(self):
        self.has_stopped = True
        for user in self.users.values():
            user.stop()
        self._witness.stop()
