"""A cluster without an ingress controller that `migrate` knows."""

from __future__ import annotations

from portkey_migrate.apps.platform.product import Ingress


class NoIngress(Ingress):
    """The cluster has no ingress controller, or another one. Routes move unchanged, and Talos needs the same classes and Gateways."""

    name = "none"
    ingress_class = ""
