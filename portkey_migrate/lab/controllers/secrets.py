"""The controllers that fill Secrets.

Reproduces facts/certificates-and-secrets#external-secrets, facts/simplifications#workloads and facts/certificates-and-secrets#generated-passwords.
"""

import base64
import re
from collections.abc import Iterable, Iterator

from portkey_migrate.lab.app_facts import part_of
from portkey_migrate.lab.controllers.controller import Key, ObjectController, is_active, key_of, updated_conditions
from portkey_migrate.lab.initial_objects import make, secret_value
from portkey_migrate.lab.network.traffic import request
from portkey_migrate.lab.objects.store import Object, Writer, timestamp
from portkey_migrate.lab.world import Simulation

# ---- External Secrets ----
# External Secrets: creates a Secret from each ExternalSecret, and keeps it as long as its store answers.
# A key has the same value on both clusters, because they read the same store. The template's own text (a repository's path) is kept.


class ExternalSecrets(ObjectController):
    name = "external-secrets"
    kinds = frozenset({"ExternalSecret", "Secret"})
    subject = "ExternalSecret"

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if kind == "ExternalSecret":
            if new is not None:
                yield key_of(obj), world.rng(f"{self.cluster}/external-secrets").uniform(0.1, 1.0)
        elif new is None:
            for one in obj["metadata"].get("ownerReferences", ()):
                if one["kind"] == "ExternalSecret":
                    yield (obj["metadata"]["namespace"], one["name"]), 0.5

    def remote_value(self, world: Simulation, key: str) -> str | None:
        """The value of a key in the external store; None if it cannot be read yet."""
        return f"{world.canary}-{key}"

    def handle_object(self, world: Simulation, now: float, key: Key, external_secret: Object) -> float | None:
        spec = external_secret["spec"]
        target = spec.get("target", {})
        name = target.get("name") or key[1]
        values = {one["secretKey"]: self.remote_value(world, one["remoteRef"]["key"]) for one in spec.get("data", ())}
        if None in values.values():
            return now + 60.0  # its store does not answer yet
        template = (target.get("template") or {}).get("data", {})
        if template:
            values = {field: re.sub(r"\{\{ \.(\w+) \}\}", lambda match: values.get(match[1]) or "", text) for field, text in template.items()}
        data = {field: base64.b64encode(str(value).encode()).decode() for field, value in sorted(values.items())}
        secret = self.get(world, "Secret", key[0], name)
        if secret is None:
            self.create_owned(world, external_secret, "Secret", {"name": name}, type="Opaque", data=data)
        elif secret.get("data") != data and is_active(secret):
            self.replace(world, {**secret, "data": data})
        new_conditions = updated_conditions(
            external_secret, {"type": "Ready", "status": "True", "reason": "SecretSynced", "message": "secret synced"}, time=timestamp(now)
        )
        if new_conditions != external_secret.get("status", {}).get("conditions"):
            status = {**external_secret.get("status", {}), "conditions": new_conditions, "binding": {"name": name}, "refreshTime": timestamp(now)}
            self.replace(world, {**external_secret, "status": status})
        return None


# ---- secret generator ----
# The program that copies passwords from Vaultwarden into the cluster. Those that it does not get, it generates anew.

_BY = Writer("secret-generator")
_GOOD = range(200, 300)


def run_generator(world: Simulation, cluster: str, pod: Object) -> None:
    """Writes a Secret for each item. Does nothing for Pods of other programs."""
    environment = world.environment
    part, namespace = part_of(environment.facts, pod), pod["metadata"]["namespace"]
    if not part.get("passwords"):
        return
    store = environment.facts["apps"][part["password-store"]]
    answers = request(world, environment.dns.resolve(store["host"]), store["host"], store["users"]["path"]).status in _GOOD
    for name in part["passwords"]:
        data = {"password": secret_value(world, f"generated-{world.rng(f'{cluster}/secret-generator').getrandbits(64):016x}")}
        if answers:
            data["password"] = environment.passwords.setdefault(name, data["password"])
        if world.store.get(cluster, "Secret", namespace, name) is None:
            make(world, cluster, {"kind": "Secret", "metadata": {"name": name, "namespace": namespace}, "type": "Opaque", "data": data}, _BY)
        else:
            world.store.patch(cluster, "Secret", namespace, name, {"data": data}, _BY)


def store_passwords(world: Simulation) -> None:
    """Vaultwarden has had all passwords for a long time."""
    world.environment.passwords = {name: secret["data"]["password"] for _, name, secret in _passwords(world, "source")}


def _passwords(world: Simulation, cluster: str) -> Iterator[tuple[str, str, Object]]:
    """Namespace, name and Secret of each password that a cluster has."""
    for folder, values in world.environment.facts["apps"].items():
        for name in (name for part in values.get("parts", {}).values() for name in part.get("passwords", ())):
            secret = world.store.get(cluster, "Secret", folder, name)
            if secret is not None:
                yield folder, name, secret


def changed_passwords(world: Simulation) -> list[str]:
    """The Secrets with passwords that differ from those in Vaultwarden: `target/Secret/global-secrets/immich`."""
    return [
        f"{cluster}/Secret/{namespace}/{name}"
        for cluster in world.store.objects
        for namespace, name, secret in _passwords(world, cluster)
        if secret["data"].get("password") != world.environment.passwords[name]
    ]
