"""Makes the objects of a cluster with random apps."""

from portkey_migrate.core.model.changes import ObjectKey
from tests.support.manifests import claim, ingress, manifest, of_kustomization, of_release, service, website, workload

NAMESPACES = ("default", "kube-system", "media", "wiki")
NAMES = ("wiki", "wiki-db", "films", "books", "cache", "traefik", "traefik-errors")
IMAGES = ("", "", "", "postgres:17", "traefik:v3")
KINDS = ("Deployment", "Deployment", "StatefulSet", "DaemonSet", "CronJob", "Pod", "Job")


def random_cluster(chance):
    """Few names, so that references meet, dangle and form circles."""

    def some_names():
        return chance.sample(NAMES, chance.choice((0, 0, 1, 2)))

    manifests = [manifest(f"Namespace//{name}") for name in NAMESPACES] + [manifest(f"Kustomization/flux-system/{name}") for name in NAMES[:3]]
    for _ in range(chance.randint(5, 70)):
        namespace, name, other = chance.choice(NAMESPACES), chance.choice(NAMES), chance.choice(NAMES)
        owner = {"owner": manifest(f"{chance.choice(('Deployment', 'Queue.example.com', 'Secret'))}/{namespace}/{other}")}
        origin = chance.choice(({}, {}, owner, of_release(namespace, other), of_kustomization(other)))
        needs = {"claims": some_names(), "secrets": some_names(), "env": some_names(), "image": chance.choice(IMAGES)}
        reference = {"targetRef": {"kind": chance.choice((*KINDS, "Secret", "Queue")), "name": other}}
        choices = (
            [workload(f"{chance.choice(KINDS)}/{namespace}/{name}", spec={"replicas": chance.randint(0, 2)}, **needs, **origin)],
            website(namespace, name, **needs, **origin),
            [service(namespace, name, selector=chance.choice((None, {"app": other})))],
            [ingress(namespace, name, other, **origin)],
            claim(namespace, name, **chance.choice(({}, {"nfs": {"server": "nas", "path": "/a"}}))),
            [manifest(f"{chance.choice(('Secret', 'LimitRange', 'Queue.example.com'))}/{namespace}/{name}", reference, **origin)],
        )
        manifests += chance.choice(choices)
    return list({ObjectKey.of(found): found for found in manifests}.values())
