"""`migrate git` for homes whose Argo CD deploys the platform."""


def test_argo_cd_that_deploys_only_the_monitoring_gets_its_application(load):
    home = load("one-machine", "rules-of-a-chart")
    home.init(all_at_once=True)
    assert ("copy-applications" in home.plan.tasks, "remove-zero-replicas" in home.plan.tasks) == (True, False)
    assert "Talos gets no root" in " ".join(str(home.migrate("git")).split())
    assert "replicas" not in home.read("git/talos-apps/application/argocd/monitoring.yaml")


def test_root_that_also_deploys_argo_cd_does_so_on_talos_without_its_child(load):
    home = load("one-machine", "root-that-also-deploys-argo-cd")
    home.init(all_at_once=True)
    assert "does not get" not in str(home.migrate("git"))
    parent = "root"
    assert f"path: {parent}" in home.read(f"git/talos-apps/application/argocd/{parent}.yaml")
    stubs = home.read(f"git/talos-apps/skipped-on-talos/{parent}/objects.yaml")
    assert ("name: wiki" in stubs, "argocd-cm" in stubs, "argocd-server" in stubs) == (True, False, False)
