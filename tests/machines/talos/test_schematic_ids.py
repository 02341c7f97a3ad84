"""The IDs of schematics are those that the Image Factory has published."""

import pytest
import yaml

from portkey_migrate.systems.talos.schematics import id_of

PI = "overlay: {name: rpi_generic, image: siderolabs/sbc-raspberrypi}\n"
LONGHORN = "customization: {systemExtensions: {officialExtensions: [siderolabs/iscsi-tools, siderolabs/util-linux-tools]}}"


@pytest.mark.parametrize(
    ("text", "published"),
    [
        ("customization: {systemExtensions: {officialExtensions: []}}", "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba"),
        ("customization: {extraKernelArgs: [noapic, nolapic]}", "9cba8e32753f91a16c1837ab8abf356af021706ef284aef07380780177d9a06c"),
        (PI, "ee21ef4a5ef808a9b7484cc0dda0f25075021691c8c09a276591eedb638ea1f9"),
        (PI + LONGHORN, "f8a903f101ce10f686476024898734bb6b36353cc4d41f348514db9004ec0a9d"),
    ],
)
def test_id_is_the_published_one(text, published):
    assert id_of(yaml.safe_load(text)) == published


@pytest.mark.parametrize(
    "text",
    [
        "customization: {bootloader: grub}",
        "customization: {extraKernelArgs: ['no']}",
        "customization: {extraKernelArgs: ['a: b']}",
        "customization: {extraKernelArgs: quiet}",
        "customization: [quiet]",
        "overlay: {name: rpi_5}",
        "overlay: {name: rpi_5, image: siderolabs/sbc-raspberrypi, options: {configTxtAppend: x}}",
        "1: 2",
    ],
)
def test_no_id_is_guessed(text):
    assert id_of(yaml.safe_load(text)) == ""
