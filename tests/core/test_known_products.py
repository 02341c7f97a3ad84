"""One row describes each product, so its image, its API groups and its drivers lead to the same one."""

import pytest

from portkey_migrate.core.model import Task
from portkey_migrate.core.model.known_products import PRODUCTS, ROWS, of_driver, products_of_kind
from portkey_migrate.inspection.assignment.platform_parts import product_of_image
from portkey_migrate.inspection.platform.provided import task_for_product
from portkey_migrate.systems.kube.catalog import not_served_text


def test_no_two_rows_have_one_name():
    assert len(PRODUCTS) == len(ROWS)


@pytest.mark.parametrize("product", ROWS, ids=lambda product: product.name)
def test_no_earlier_row_takes_an_image_or_a_driver_of_a_product(product):
    images = [f"example.org/{pattern.replace('*', 'any')}:1" for pattern in product.images.split()]
    assert [product_of_image(image) for image in images] == [product.name] * len(images)
    assert [of_driver(pattern.replace("*", "any")) for pattern in product.drivers] == [(product, storage) for storage in product.drivers.values()]


@pytest.mark.parametrize("product", ROWS, ids=lambda product: product.name)
def test_task_that_installs_a_product_provides_its_kinds_and_its_drivers(product):
    names = [*product.groups.split(), *(pattern.replace("*", "any") for pattern in product.drivers)]
    task = Task(f"install-{product.name}", "run")
    assert [task_for_product([Task("install-other", "run"), task], name) for name in names] == [task.name] * len(names)


@pytest.mark.parametrize("provisioner", ["rancher.io/local-path", "cluster.local/local-path-provisioner", "cluster.local/ssd-local-path-provisioner"])
def test_local_path_is_known_under_the_names_that_its_chart_gives_it(provisioner):
    assert of_driver(provisioner) == (PRODUCTS["local-path-provisioner"], "local-path")


def test_unknown_driver_names_its_storage_itself():
    assert of_driver("org.democratic-csi.iscsi") == (None, "org.democratic-csi.iscsi")


@pytest.mark.parametrize(
    ("kind", "names"),
    [
        ("Middleware.traefik.containo.us", ["traefik"]),
        ("Challenge.acme.cert-manager.io", ["cert-manager"]),
        ("HTTPRoute.gateway.networking.k8s.io", ["gateway-api", "envoy"]),
        ("Application.argoproj.io", ["argocd"]),
        ("Rollout.argoproj.io", []),
        ("Thing.not-traefik.io", []),
    ],
)
def test_kind_belongs_to_the_products_of_its_group(kind, names):
    assert [product.name for product in products_of_kind(kind)] == names


def test_missing_kind_is_not_blamed_on_a_product_that_only_shares_its_group():
    assert "part of Argo CD" in not_served_text("target", "Application")[0]
    assert "Argo CD" not in not_served_text("target", "Rollout.argoproj.io")[0]
