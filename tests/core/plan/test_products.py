"""The plan names the products of each cluster."""

import pytest

from portkey_migrate.commands.session import session
from portkey_migrate.core.errors import PlanInvalid
from portkey_migrate.inspection.platform.product import DEFAULTS
from tests.core.plan.conftest import FILES, Write


def test_cluster_without_names_has_the_default_products(write: Write) -> None:
    plan = session.load_plan(write({}))
    assert plan.platforms == {"source": DEFAULTS, "target": DEFAULTS}


@pytest.mark.parametrize(
    ("product", "fault"),
    [
        ("gitops: argo", "source.gitops: unknown product, did you mean argocd? (products: argocd, flux, none) (got 'argo')"),
    ],
)
def test_unknown_product_is_a_fault(write: Write, product: str, fault: str) -> None:
    migration = FILES["migration.yaml"].replace("source: {kind: k3s}", f"source: {{kind: k3s, {product}}}")
    with pytest.raises(PlanInvalid) as caught:
        session.load_plan(write({"migration.yaml": migration}))
    column = 21 + product.index(":") + 2
    assert caught.value.faults == [f"phases/migration.yaml:4:{column}: {fault}"]


def test_storage_of_a_cluster_is_accepted_and_has_no_effect(write: Write) -> None:
    migration = FILES["migration.yaml"].replace("source: {kind: k3s}", "source: {kind: k3s, volumes: org.democratic-csi.local-hostpath}")
    assert session.load_plan(write({"migration.yaml": migration})).platforms["source"] == DEFAULTS
