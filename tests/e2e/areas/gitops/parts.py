"""The parts of the home that the tests of this area share."""

from dataclasses import dataclass

from tests.e2e.site.flux import API, Flux
from tests.e2e.site.network import COMPUTER
from tests.e2e.site.volsync import VolSync
from tests.e2e.site.waiting import wait_for

#: Its plural cannot be guessed from its kind.
PEOPLE = """\
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: people.home.example}
spec:
  group: home.example
  names: {kind: Person, plural: people}
  scope: Namespaced
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
"""


def define_people(cluster):
    cluster.kubectl("apply", "--filename=-", stdin=PEOPLE)
    cluster.kubectl("wait", "--for=condition=Established", "crd/people.home.example")


def platform(case):
    """Both clusters get Flux (`case.flux`) and VolSync (`case.backups` on K3s), and K3s gets the kind Person.

    They are one part, because Flux has to delete its objects before their kinds are removed.
    """
    define_people(case.source)
    for cluster in case.clusters:
        case.cleanups.callback(cluster.kubectl, "delete", "--ignore-not-found", "--filename=-", stdin=PEOPLE)
    case.site.computer.start("backups", ["rclone", "serve", "restic", "--config=", f"--addr={COMPUTER}:8001", case.folder.parent / "backups"])
    case.cleanups.callback(case.site.computer.stop, "backups")
    case.backups = VolSync(case.source)
    case.cleanups.callback(case.backups.remove)
    case.cleanups.callback(VolSync(case.target).remove)
    case.flux = Flux(case.site, case.source, case.target)
    case.cleanups.callback(case.flux.remove)


@dataclass(frozen=True)
class InGit:
    """A manifest with its own Kustomization. The part `platform` has to come before it."""

    name: str
    manifest: str

    def __call__(self, case):
        case.flux.deploy({self.name: self.manifest})
        wait_for("Flux on K3s", lambda: (case.source.get(f"{API}/{self.name}") or {}).get("status", {}).get("lastAppliedRevision"))
