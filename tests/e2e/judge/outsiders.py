"""Those whom an app refuses. They keep trying while `migrate` works, because the states between two commands last only seconds."""

from tests.e2e.site.waiting import Repeated, wait_for


class Outsider:
    def __init__(self, attempt):
        """`attempt` tries once, and returns the answers that the app itself gave. It should give none."""
        self._attempt, self._attempts, self._admitted = attempt, 0, []
        self._thread = Repeated(self._try, 0.4)

    def _try(self):
        self._admitted += self._attempt()
        self._attempts += 1

    def admissions(self):
        """All answers so far, after one more whole attempt."""
        enough = self._attempts + 2
        wait_for("an attempt of the outsider", lambda: self._attempts >= enough)
        return list(self._admitted)

    def stop(self):
        self._thread.stop()


def open_ports(cluster):
    """The ports that the cluster opens on its node's address, with the Service or Pod of each."""
    ports = {}
    for service in cluster.get("/api/v1/services")["items"]:
        numbers = [service["spec"].get("healthCheckNodePort")]
        for port in service["spec"].get("ports", ()):
            numbers += [port.get("nodePort"), port["port"] if service["status"]["loadBalancer"] or service["spec"].get("externalIPs") else None]
        ports |= dict.fromkeys(filter(None, numbers), "{namespace}/{name}".format_map(service["metadata"]))
    for pod in cluster.get("/api/v1/pods")["items"]:
        numbers = [port.get("hostPort") for container in pod["spec"]["containers"] for port in container.get("ports", ())]
        ports |= dict.fromkeys(filter(None, numbers), "{namespace}/{name}".format_map(pod["metadata"]))
    return ports
