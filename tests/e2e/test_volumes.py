"""Each volume of an app moves in its own way."""

from tests.e2e.site.node import file_server


def names(cluster, path):
    return {item["metadata"]["name"] for item in cluster.get(path)["items"]}


def test_share_is_mounted_again_while_a_claim_and_a_folder_are_copied(case):
    source, target = case.source, case.target
    pictures = file_server(source) / "pictures"
    pictures.mkdir(parents=True)
    case.deploy("gallery.yaml", "shows.yaml")
    case.init()
    assert "storage-drivers-are-on-target: Talos has no CSI driver smb.csi.k8s.io" in case.migrate("advance app shows -y", status=3)

    hidden = pictures.rename(pictures.with_name("not-exported"))  # the mounts of K3s stay
    for app in ("gallery", "scanner"):  # with a claim, and without one
        refusal = case.migrate(f"advance app {app} --to prepared -y", status=3)
        assert f"Talos cannot mount a share of Deployment {app}" in refusal
        assert "/pictures does not exist" in refusal
    hidden.rename(pictures)

    for app in ("gallery", "scanner"):
        case.migrate(f"advance app {app} --to protected -y")
        assert case.served_by(f"http://{app}.home.arpa/") == "cellar"
        target.kubectl("exec", f"--namespace={app}", f"deployment/{app}", "--", "/usr/bin/python3", "-c", f"open('/pictures/{app}', 'w')")
    assert {file.name for file in pictures.iterdir()} == {"gallery", "scanner"}
    assert (target.volume_folder("scanner", "scanner-var-scans") / "scanner.db").exists()
    assert "pod-security.kubernetes.io/enforce" not in target.get("/api/v1/namespaces/scanner")["metadata"]["labels"]

    case.migrate("rollback app scanner --to planned -y")
    assert case.served_by("http://scanner.home.arpa/") == "attic"
    assert names(source, "/api/v1/namespaces/scanner/persistentvolumeclaims") == {"pm-kept-scanner-var-scans"}
    assert [*source.volume_folder("scanner", "pm-kept-scanner-var-scans").glob("*/scanner.db*")]
    case.migrate("rollback app gallery --to planned -y")
    assert "pictures" not in names(target, "/api/v1/persistentvolumes")
    assert {file.name for file in pictures.iterdir()} == {"gallery", "scanner"}
    assert case.faults() == []
