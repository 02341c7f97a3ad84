"""MongoDB as a replica set of one, with pymongo."""

from pymongo import MongoClient

from tests.e2e import programs
from tests.e2e.apps.client import PATIENCE, Client
from tests.e2e.site import images
from tests.e2e.site.waiting import wait_for

MEMBER = "mongodb-0.mongodb.mongodb.svc.cluster.local:27017"


def image(_name):
    layer = images.Layer(programs.app_folder("mongodb"))
    layer.copy(layer.root / "usr/local/bin/mongod")
    volumes = {"/data/configdb": {}, "/data/db": {}}
    for folder in volumes:
        layer.add_folder(folder, owner=999)
    return images.manifest([images.busybox(), layer.store()], Entrypoint=["mongod", "--bind_ip_all"], User="999:999", Volumes=volumes)


class Users(Client):
    host = "mongodb.home.arpa"

    def _client(self):
        return MongoClient(self.host, 30017, directConnection=True, timeoutMS=PATIENCE * 1000)

    def set_up(self):
        with self._client() as client:
            wait_for(
                "the replica set",
                lambda: client.admin.command("replSetInitiate", {"_id": "rs0", "members": [{"_id": 0, "host": MEMBER}]}, check=False)["ok"],
            )
            wait_for("a primary", lambda: client.admin.command("hello")["isWritablePrimary"])

    def connect(self, stack):
        self._notes = stack.enter_context(self._client()).home.notes

    def write(self, key):
        return [self._notes.insert_one({"_id": key}).inserted_id]

    def stored(self):
        return self._notes.distinct("_id")
