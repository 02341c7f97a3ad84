"""The ISO that belongs to an installer."""

import pytest

from portkey_migrate.systems.talos.factory import Build

ID = "a" * 64


@pytest.mark.parametrize(
    ("repository", "file"),
    [
        ("installer", "metal-amd64.iso"),
        ("metal-installer", "metal-amd64.iso"),
        ("nocloud-installer", "nocloud-amd64.iso"),
        ("metal-installer-secureboot", "metal-amd64-secureboot.iso"),
    ],
)
@pytest.mark.parametrize("digest", ["", f"@sha256:{'b' * 64}"])
def test_iso_has_the_factory_platform_and_schematic_of_the_installer(repository, file, digest):
    build = Build.of(f"factory.home.arpa:8443/{repository}/{ID}:v1.14.1{digest}")
    assert build.iso_url("amd64") == f"https://factory.home.arpa:8443/image/{ID}/v1.14.1/{file}"


@pytest.mark.parametrize("installer", ["", "ghcr.io/siderolabs/installer:v1.12.6"])
def test_installer_from_elsewhere_has_no_build(installer):
    assert Build.of(installer) is None
