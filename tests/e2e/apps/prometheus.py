"""Prometheus, with a dashboard that queries it."""

from tests.e2e import programs
from tests.e2e.apps.client import Client
from tests.e2e.site import images
from tests.e2e.site.waiting import wait_for


def image(name):
    layer = images.Layer(programs.app_folder(name))
    layer.copy(layer.root / "usr/local/bin/prometheus")
    layer.add_folder("prometheus", owner=65534)
    command = {"Entrypoint": ["prometheus"], "Cmd": ["--config.file=/etc/prometheus/prometheus.yml", "--storage.tsdb.path=/prometheus"]}
    return images.manifest([images.busybox(), layer.store()], **command, User="nobody", WorkingDir="/prometheus", Volumes={"/prometheus": {}})


class Users(Client):
    """Prometheus writes by itself. A sample counts as acknowledged once a query has shown it."""

    host = "prometheus.home.arpa"

    def _times_of_samples(self, period):
        series = self.ask("GET", "/api/v1/query", params={"query": f'up{{job="prometheus"}}[{period}]'}).json()["data"]["result"]
        return [time for time, _value in series[0]["values"]] if series else []

    def set_up(self):
        wait_for("the first sample", self.stored)

    def write(self, _key):
        return self._times_of_samples("1m")

    def stored(self):
        return self._times_of_samples("1d")
