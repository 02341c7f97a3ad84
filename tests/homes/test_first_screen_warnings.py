"""`init` warns only of what Talos would really lack."""

from tests.homes.remedies import copies
from tests.support.manifests import manifest, of_kustomization, of_release, workload


def test_rules_of_the_monitoring_chart_are_no_loss_beside_other_apps(load):
    apps = (workload("Deployment/monitoring/logs"), workload("Deployment/monitoring/pings"))
    home = load("three-machines", "rules-of-a-chart", *apps, manifest("PrometheusRule/monitoring/by-hand"))
    assert "PrometheusRule" not in home.init()
    assert "PrometheusRule/monitoring/by-hand" in copies(home)


def test_bootstrapped_flux_is_not_asked_for_helm_values(load):
    image = "ghcr.io/fluxcd/kustomize-controller:v1.7.3"
    controller = workload("Deployment/flux-system/kustomize-controller", image=image, **of_kustomization("flux-system"))
    home = load("three-machines", manifest("Kustomization/flux-system/flux-system"), controller)
    assert "Helm values" not in home.init()
    assert copies(home) == {"Deployment/flux-system/kustomize-controller"}


def test_flux_of_its_operator_has_no_helm_values_and_does_without_the_operator(load):
    controller = workload("Deployment/flux-system/kustomize-controller", image="ghcr.io/fluxcd/kustomize-controller:v1.7.3")
    image = "ghcr.io/controlplaneio-fluxcd/flux-operator:v0.40.0"
    operator = workload("Deployment/flux-system/flux-operator", image=image, **of_release("flux-system", "flux-operator"))
    home = load("three-machines", controller, operator, manifest("FluxInstance.fluxcd.controlplane.io/flux-system/flux", {}))
    screen = home.init(decides=False)
    assert "Helm values of flux-system" not in screen
    assert "flux-operator: { decide: [leave, carry] }" in home.read("phases/migration.yaml")
    home.decide()
    assert copies(home) == {"Deployment/flux-system/kustomize-controller"}
