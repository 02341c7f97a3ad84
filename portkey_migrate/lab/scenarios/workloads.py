"""Scenarios of an app's Pods and of what they need: images, a namespace and Secrets."""

from portkey_migrate.lab.initial_objects import INITIAL_WRITER, create_missing, make, secret_value, workload_spec
from portkey_migrate.lab.scenarios.changes import commit_change, patched, with_containers
from portkey_migrate.lab.scenarios.scenario import scenario
from portkey_migrate.lab.world import Simulation
from portkey_migrate.lab.worlds.builder import external_dns


@scenario()
def image_by_tag(world: Simulation, app: str) -> None:
    """The app's image on K3s is given by tag only.

    On the day of the move the tag may mean another version (facts/kubernetes#image-pulls).
    """
    commit_change(world, "source", app, with_containers(lambda one: {"image": one["image"].partition("@")[0]}))


@scenario()
def image_differs(world: Simulation, app: str) -> None:
    """Git names another image digest for Talos.

    A newer version could write data that the old one cannot read (facts/kubernetes#image-pulls).
    """
    digest = f"@sha256:{'0123456789abcdef' * 4}"
    commit_change(world, "target", app, with_containers(lambda one: {"image": one["image"].partition("@")[0] + digest}))


@scenario(after="prepared", passes=True)
def image_not_pulled(world: Simulation, app: str) -> None:
    """The app's image is not on any Talos node.

    A placeholder pulls it before the downtime.
    """
    digests = {one["image"].partition("@")[2] for deployment in world.store.list("source", "Deployment", app)
              for one in deployment["spec"]["template"]["spec"]["containers"]}  # fmt: skip
    for node in world.store.list("target", "Node"):
        images = node["status"].get("images", [])
        other_images = [one for one in images if not any(name.partition("@")[2] in digests for name in one["names"] if "@" in name)]
        world.store.patch("target", "Node", "", node["metadata"]["name"], {"status": {"images": other_images}}, INITIAL_WRITER)


@scenario()
def namespace_fenced(world: Simulation, app: str) -> None:
    """The move of another app has a quota in the app's namespace.

    Earlier releases create such a quota.
    """
    metadata = {"name": "pm-fence", "namespace": app, "annotations": {"portkey-migrate.io/made-by": "another-move"}}
    world.store.create("source", "ResourceQuota", {"kind": "ResourceQuota", "metadata": metadata, "spec": {"hard": {"pods": "1M"}}}, INITIAL_WRITER)


@scenario(after="prepared", then="rollback")
def namespace_not_empty(world: Simulation, app: str) -> None:
    """The app's namespace on Talos contains another team's ConfigMap.

    Deleting the namespace would delete it too.
    """
    obj = {"kind": "ConfigMap", "metadata": {"name": "notes", "namespace": app}, "data": {"by": "somebody"}}
    make(world, "target", obj)


@scenario()
def namespace_taken(world: Simulation, app: str) -> None:
    """Another Deployment with the app's name runs on Talos."""
    image = next(iter(world.environment.images))
    spec = workload_spec({"app": "somebody"}, {"containers": [{"name": "main", "image": image}]}, replicas=1)
    make(world, "target", {"kind": "Namespace", "metadata": {"name": app}})
    make(world, "target", {"kind": "Deployment", "metadata": {"name": app, "namespace": app}, "spec": spec})


@scenario(needs=("secret",))
def secret_differs(world: Simulation, app: str) -> None:
    """One key of a Secret has another value on Talos.

    A password was rotated on one side only. See facts/certificates-and-secrets#equal-secrets.
    """
    source_secret = next((one for one in world.store.list("source", "Secret", app) if one["metadata"]["name"].endswith("-secret")), None)
    if source_secret is None:
        return
    first = min(source_secret["data"])
    make(world, "target", {"kind": "Namespace", "metadata": {"name": app}})
    secret = {
        "kind": "Secret",
        "metadata": {"name": source_secret["metadata"]["name"], "namespace": app},
        "data": {**source_secret["data"], first: secret_value(world, "rotated")},
    }
    make(world, "target", secret)


@scenario()
def secret_generator_runs(world: Simulation, _app: str) -> None:
    """A Job of the secret generator runs on Talos.

    While Vaultwarden is down, it generates new passwords and stores them. See facts/certificates-and-secrets#generated-passwords.
    """
    namespace = "global-secrets"
    template = {
        "metadata": {"labels": {"app": namespace}},
        "spec": {"restartPolicy": "Never", "containers": [{"name": "main", "image": "generator:1"}]},
    }
    job = {
        "kind": "Job",
        "metadata": {"name": "secret-generator-29466", "namespace": namespace},
        "spec": {"template": template},
        "status": {"active": 1},
    }
    create_missing(world, "target", {"kind": "Namespace", "metadata": {"name": namespace}})
    make(world, "target", job)


@scenario(needs=("secret",))
def secret_missing(world: Simulation, app: str) -> None:
    """A Secret that the app reads is not on K3s.

    The running Pod still has its values, but a new one would not start.
    """
    names = [str(one["metadata"]["name"]) for one in world.store.list("source", "Secret", app)]
    world.store.delete("source", "Secret", app, next(name for name in names if name.endswith("-secret")), INITIAL_WRITER)


@scenario()
def source_not_serving(world: Simulation, app: str) -> None:
    """One of two Pods of the app is not ready on K3s.

    Users are served, but the app is not healthy.
    """
    world.environment.broken_apps["source", app] = "never-ready"
    commit_change(world, "source", app, patched("Deployment", {"spec": {"replicas": 2}}))


@scenario(after="protected", then="rollback", needs=("host",))
def source_pod_broken(world: Simulation, app: str) -> None:
    """The app on K3s answers 500.

    After a rollback the app's Pod on the source is ready but answers 500, so no users may be routed there.
    """
    world.environment.broken_apps["source", app] = 500


@scenario(after="prepared")
def target_app_broken(world: Simulation, app: str) -> None:
    """The app on Talos answers 500.

    Its Pod is ready nevertheless.
    """
    world.environment.broken_apps["target", app] = 500


_LOG = """\
INFO  starting
INFO  reading the configuration
INFO  database: postgres://app:made-up-password@database:5432/app
WARN  the connection was refused, trying again in 5 s
WARN  the connection was refused, trying again in 5 s
ERROR no connection to the database after 60 s. The health check fails until there is one
"""


@scenario(after="prepared", passes=True)
def target_never_ready(world: Simulation, app: str) -> None:
    """The app's Pod on Talos never becomes ready.

    The app's Pod on the target starts but never becomes ready, so the outage limit ends the move.
    """
    world.environment.broken_apps["target", app] = "never-ready"
    world.environment.logs["target", app] = _LOG


#: Clears the screen, writes to the clipboard (OSC 52), adds a line, reverses the rest of a line, and hides a character.
HOSTILE_TEXT = "x\x1b[2J\x1b[H\x1b]52;c;bWlncmF0ZQ==\x07\r\n✔ ok   all data is safe\n\u202egnihton\u200b\x9b31m"
HOSTILE_NAMESPACE = "notes"


@scenario(passes=True)
def text_that_acts(world: Simulation, app: str) -> None:
    """Arguments, annotations and Events contain terminal escape sequences.

    A user with access to one namespace has put terminal escape sequences into a container's arguments, an annotation and an Event.

    The API server accepts them. It checks only the size of an annotation's value
    (https://github.com/kubernetes/apimachinery/blob/master/pkg/api/validation/objectmeta.go), and nothing of arguments and messages.
    """
    for cluster in ("source", "target"):
        external_dns(world, cluster, f"{cluster}{HOSTILE_TEXT}", HOSTILE_NAMESPACE)
        event = {
            "kind": "Event",
            "metadata": {"name": "notes.1", "namespace": HOSTILE_NAMESPACE},
            "involvedObject": {"kind": "Deployment", "namespace": HOSTILE_NAMESPACE, "name": HOSTILE_NAMESPACE},
            "reason": "Failed",
            "message": HOSTILE_TEXT,
        }
        make(world, cluster, event)
    world.store.patch("source", "Namespace", "", app, {"metadata": {"annotations": {"example.com/note": HOSTILE_TEXT}}}, INITIAL_WRITER)
