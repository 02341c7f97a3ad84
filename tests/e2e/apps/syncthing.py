"""Syncthing, which shares a folder with a second Syncthing on the operator's computer."""

from tests.e2e import programs
from tests.e2e.apps.client import Client
from tests.e2e.site import images
from tests.e2e.site.waiting import wait_for

LAPTOP = "127.0.0.1:8384"
API_KEY = "only-for-this-test"


def image(name):
    layer = images.Layer(programs.app_folder(name))
    layer.copy(layer.root / "usr/local/bin/syncthing")
    layer.add_folder("var/syncthing", owner=1000)
    environment = ["HOME=/var/syncthing", "STHOMEDIR=/var/syncthing/config", "STGUIADDRESS=0.0.0.0:8384"]
    return images.manifest([images.busybox(), layer.store()], environment, Entrypoint=["syncthing"], User="1000:1000", Volumes={"/var/syncthing": {}})


class Users(Client):
    """A file of the laptop counts as acknowledged when the app has it."""

    host = "sync.home.arpa"
    pause = 2  # Syncthing fetches nothing until its peer has been quiet for a second

    def set_up(self):
        self._documents = self.case.home / "documents"
        self._documents.mkdir()
        (self._documents / "letter.txt").write_text("The user deletes this letter while the app runs on Talos.")
        self.session.headers["X-API-Key"] = API_KEY

    def connect(self, stack):
        computer = self.case.site.computer
        command = [programs.app_folder("syncthing") / "usr/local/bin/syncthing", "--no-browser", "--no-upgrade", f"--gui-address={LAPTOP}"]
        # Without STMONITORED, Syncthing starts a second process in a group of its own, which the stop would miss.
        computer.start("syncthing", command, {"HOME": str(self.case.home), "STGUIAPIKEY": API_KEY, "STMONITORED": "1"})
        stack.callback(computer.stop, "syncthing")
        of_laptop = self._device(LAPTOP)
        if not self.ask("GET", "/rest/config/folders", host=LAPTOP).json():
            self.ask("PATCH", "/rest/config/options", host=LAPTOP, json={"reconnectionIntervalS": 5})
            self._share(self.host, "/documents", {"deviceID": of_laptop})
            self._share(LAPTOP, str(self._documents), {"deviceID": self._device(self.host), "addresses": [f"tcp://{self.host}:22000"]})

    def _device(self, host):
        return wait_for(f"Syncthing at {host}", lambda: self.ask("GET", "/rest/system/status", host=host).json()["myID"])

    def _share(self, host, path, peer):
        self.ask("POST", "/rest/config/devices", host=host, json=peer)
        self.ask("POST", "/rest/config/folders", host=host, json={"id": "documents", "path": path, "devices": [{"deviceID": peer["deviceID"]}]})

    def _scan(self, host):
        self.ask("POST", "/rest/db/scan?folder=documents", host=host)

    def _files(self):
        """The app also lists the files that it has only heard of."""
        known = self.ask("GET", "/rest/db/browse?folder=documents&levels=0").json()
        needed = self.ask("GET", "/rest/db/need?folder=documents").json()
        return {file["name"] for file in known} - {file["name"] for file in (*needed["progress"], *needed["queued"], *needed["rest"])}

    def write(self, key):
        (self._documents / f"note-{key}").write_text(key)
        self._scan(LAPTOP)
        return {name for name in self._files() if name.startswith("note-")}

    def stored(self):
        self._scan(self.host)  # a lost file leaves the app's index only then
        stored = self._files()
        written = {file.name for file in self._documents.glob("note-*")}
        wait_for("the laptop's newest files in the app", lambda: written <= self._files())
        return stored

    def before_move(self):
        wait_for("the letter on K3s", lambda: "letter.txt" in self._files())

    def before_rollback(self):
        """The user deletes the letter, and the mark of the move as a stray file."""
        on_talos = self.case.target.volume_folder("syncthing", "documents")
        names = ("letter.txt", ".portkey-migrate-filled")
        for name in names:
            wait_for(f"{name} on the laptop", (self._documents / name).exists)
            (self._documents / name).unlink()
        wait_for("their deletion on Talos", lambda: not any((on_talos / name).exists() for name in names))

    def exposed_files(self):
        offered = self.stored()
        wait_for("all files on the laptop", lambda: all((self._documents / name).exists() for name in offered))
        return [file.name for file in self._documents.iterdir() if not file.name.startswith((".stfolder", ".syncthing.note-", "note-"))]
