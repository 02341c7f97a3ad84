"""`migrate git` for a home whose Argo CD deploys no app."""


def test_argo_cd_that_deploys_only_the_monitoring_gets_its_application(load):
    home = load("one-machine", "rules-of-a-chart")
    home.init(all_at_once=True)
    assert ("copy-applications" in home.plan.tasks, "remove-zero-replicas" in home.plan.tasks) == (True, False)
    assert "Talos gets no root" in " ".join(str(home.migrate("git")).split())
    assert "replicas" not in home.read("git/talos-apps/application/argocd/monitoring.yaml")
