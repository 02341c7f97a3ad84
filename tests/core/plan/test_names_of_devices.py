"""The lasting name of a disk looks random, and is no secret."""

import pytest

from portkey_migrate.core.plan.secrets import HIDDEN, hide


@pytest.mark.parametrize(
    "name",
    [
        "/dev/disk/by-id/ata-Samsung_SSD_870_S6PUNX0T1234",
        "/dev/disk/by-id/usb-WD_3.0_Elements_Portable_575836314135384A4E4B3354-0:0",
        "/dev/serial/by-id/usb-ITead_Sonoff_Zigbee_3.0_USB_Dongle_Plus_1a2b3c4d5e6f7a8b-if00-port0",
    ],
)
def test_name_of_a_device_is_kept_and_a_key_beside_it_is_found(name):
    assert hide(f"install-disk: {name} # {'aB3x' * 10}") == f"install-disk: {name} # {HIDDEN}"
