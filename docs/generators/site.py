"""Prepares the manual for Zensical in build/manual. `make site` runs both.

The pages are written to be read in the repository. A site has no source files, so a link to one becomes its path. docs/index.md gives the menu.
"""

from __future__ import annotations

import re
import shutil
from pathlib import Path

import yaml

DOCS = Path(__file__).resolve().parents[1]
OUTPUT = DOCS.parent / "build" / "manual"
_LINK = re.compile(r"\[([^\]]+)\]\((?!https?:)([^)#\s]+)[^)\s]*\)")


def for_the_site(page: Path) -> str:
    def without_link_to_source(link: re.Match[str]) -> str:
        target = (page.parent / link[2]).resolve()
        if target.is_relative_to(DOCS):
            return link[0]
        path = f"`{target.relative_to(DOCS.parent)}`"
        return path if path.strip("`").endswith(link[1].strip("`/")) else f"{link[1]} ({path})"

    return _LINK.sub(without_link_to_source, page.read_text(encoding="utf-8"))


def menu() -> list[dict[str, list[dict[str, str]]]]:
    """A group for each heading of the index, with the pages that it links to."""
    _, *sections = for_the_site(DOCS / "index.md").split("\n## ")
    return [{section.partition("\n")[0]: [{title: page} for title, page in _LINK.findall(section)]} for section in sections]


def main() -> None:
    shutil.rmtree(OUTPUT, ignore_errors=True)
    shutil.copytree(DOCS, OUTPUT / "docs", ignore=shutil.ignore_patterns("generators", "site.*", "__pycache__"))
    for page in DOCS.rglob("*.md"):
        (OUTPUT / "docs" / page.relative_to(DOCS)).write_text(for_the_site(page), encoding="utf-8")
    settings = (DOCS / "site.yaml").read_text(encoding="utf-8") + yaml.safe_dump({"nav": [{"Contents": "index.md"}, *menu()]})
    (OUTPUT / "mkdocs.yml").write_text(settings, encoding="utf-8")


if __name__ == "__main__":
    main()
