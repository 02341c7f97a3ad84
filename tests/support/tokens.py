"""Tokens, kubeconfigs and signing keys as K3s has them."""

import base64
import json

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec

from portkey_migrate.lab.initial_objects import pem
from tests.support.manifests import manifest

ISSUER = "https://kubernetes.default.svc.cluster.local"
CLOUD = "https://sts.example.org/pools/home"
CA = pem("k3s-server-ca")


def encoded(text):
    return base64.b64encode(text.encode()).decode()


def token(uid, *, is_legacy=False, **claims):
    own = {"kubernetes.io/serviceaccount/service-account.uid": uid} if is_legacy else {"kubernetes.io": {"serviceaccount": {"uid": uid}}}
    parts = (json.dumps({"alg": "RS256"}), json.dumps({"iss": ISSUER, **own, **claims}), "a signature")
    return ".".join(base64.urlsafe_b64encode(part.encode()).decode().rstrip("=") for part in parts)


def kubeconfig(authority=CA, login=""):
    return f"clusters:\n- cluster:\n    certificate-authority-data: {encoded(authority)}\n    server: https://k3s\nusers:\n- user: {{token: {login}}}"


def root_ca(namespace, bundle=CA):
    return manifest(f"ConfigMap/{namespace}/kube-root-ca.crt", data={"ca.crt": bundle})


def with_token_for(audience):
    """A part of the spec of a Pod."""
    return {"volumes": [{"name": "token", "projected": {"sources": [{"serviceAccountToken": {"path": "token", "audience": audience}}]}}]}


def private_key(key=None, form=serialization.PrivateFormat.TraditionalOpenSSL):
    key = key or ec.generate_private_key(ec.SECP256R1())
    return key.private_bytes(serialization.Encoding.PEM, form, serialization.NoEncryption()).decode()
