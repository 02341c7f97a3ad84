"""The names under which the Image Factory offers Talos (facts/talos#schematics)."""

import re
from typing import NamedTuple

FACTORY = "factory.talos.dev"
METAL = "metal"
_INSTALLER = re.compile(
    r"(?P<factory>[\w.:-]+)/((?P<platform>[a-z-]+)-)?installer(?P<variant>-secureboot)?"
    r"/(?P<schematic>[0-9a-f]{64}):(?P<version>v\d+\.\d+\.\d+[\w.-]*)(@\S+)?"
)


class Build(NamedTuple):
    """One version of Talos with one schematic: the installer, and the images from which a machine starts."""

    schematic: str
    version: str
    platform: str = METAL
    variant: str = ""  # or "-secureboot"
    factory: str = FACTORY

    @classmethod
    def of(cls, installer: str) -> Build | None:
        """None if the installer is not from an Image Factory."""
        found = _INSTALLER.fullmatch(installer)
        return cls(**{name: part for name, part in found.groupdict().items() if part}) if found else None

    @property
    def installer(self) -> str:
        return f"{self.factory}/{self.platform}-installer{self.variant}/{self.schematic}:{self.version}"

    @property
    def card_url(self) -> str:
        return self._url("metal-arm64.raw.xz")

    def iso_url(self, architecture: str) -> str:
        return self._url(f"{self.platform}-{architecture}{self.variant}.iso")

    def _url(self, file: str) -> str:
        return f"https://{self.factory}/image/{self.schematic}/{self.version}/{file}"
