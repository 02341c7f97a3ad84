"""Prepares the manual for Zensical in build/manual. `make site` runs both.

The pages are written to be read in the repository. A site has no source files, so a link to one becomes its path. docs/index.md gives the menu.
"""

import re
import shutil
from pathlib import Path

import yaml

from docs.generators import checks_page, state_machines_page

DOCS = Path(__file__).resolve().parents[1]
OUTPUT = DOCS.parent / "build" / "manual"
#: Long lists that the program also prints. In the repository, each page only says how.
GENERATED = {"reference/checks.md": checks_page.page, "reference/state-machines.md": state_machines_page.page}
_NOT_SEARCHED = "---\nsearch:\n  exclude: true\n---\n\n"  # pages for developers would fill the results of an owner
_LINK = re.compile(r"\[([^\]]+)\]\((?!https?:)([^)#\s]+)[^)\s]*\)")


def for_the_site(page: Path) -> str:
    def without_link_to_source(link: re.Match[str]) -> str:
        target = (page.parent / link[2]).resolve()
        if target.is_relative_to(DOCS):
            return link[0]
        path = f"`{target.relative_to(DOCS.parent)}`"
        return path if path.strip("`").endswith(link[1].strip("`/")) else f"{link[1]} ({path})"

    generate = GENERATED.get(page.relative_to(DOCS).as_posix())
    return _LINK.sub(without_link_to_source, generate() if generate else page.read_text(encoding="utf-8"))


def menu() -> list[dict[str, list[dict[str, str]]]]:
    """A group for each heading of the index, with the pages that it links to."""
    _, *sections = for_the_site(DOCS / "index.md").split("\n## ")
    return [{section.partition("\n")[0]: [{title: page} for title, page in _LINK.findall(section)]} for section in sections]


def main() -> None:
    shutil.rmtree(OUTPUT, ignore_errors=True)
    shutil.copytree(DOCS, OUTPUT / "docs", ignore=shutil.ignore_patterns("generators", "site.*", "__pycache__"))
    for page in DOCS.rglob("*.md"):
        front_matter = _NOT_SEARCHED if page.parent.name in ("decisions", "facts") else ""
        (OUTPUT / "docs" / page.relative_to(DOCS)).write_text(front_matter + for_the_site(page), encoding="utf-8")
    settings = (DOCS / "site.yaml").read_text(encoding="utf-8") + yaml.safe_dump({"nav": [{"Contents": "index.md"}, *menu()]})
    (OUTPUT / "mkdocs.yml").write_text(settings, encoding="utf-8")


if __name__ == "__main__":
    main()
