"""The links of the manual lead somewhere, and its list of errors is complete."""

import re
from pathlib import Path

import pytest

from portkey_migrate.core import errors

REPOSITORY = Path(__file__).parents[2]
PAGES = sorted(
    [*REPOSITORY.glob("*.md"), *REPOSITORY.glob("[!.]*/README.md"), *REPOSITORY.glob("docs/**/*.md"), *REPOSITORY.glob("tests/*/README.md")]
)


def anchors(page):
    headings = re.findall(r"^#+ (.*)$", page.read_text(encoding="utf-8"), re.MULTILINE)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def leads_somewhere(page, link):
    name, _, anchor = link.partition("#")
    target = page.parent / name if name else page
    return target.exists() and (not anchor or anchor in anchors(target))


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(REPOSITORY)))
def test_each_link_leads_to_a_file_and_a_heading(page):
    links = re.findall(r"\]\((?!https?:)([^)\s]+)\)", page.read_text(encoding="utf-8"))
    assert [link for link in links if not leads_somewhere(page, link)] == []


def test_readme_leads_to_each_page_of_the_manual():
    readme = (REPOSITORY / "README.md").read_text(encoding="utf-8")
    assert [page.name for page in REPOSITORY.glob("docs/*.md") if f"(docs/{page.name})" not in readme] == []


def test_page_of_errors_has_each_code_with_its_exit_status():
    classes = [value for value in vars(errors).values() if isinstance(value, type) and issubclass(value, errors.MigrateError)]
    listed = re.findall(r"^\| (\d+) \| `(PKM-\d+)` \|", (REPOSITORY / "docs" / "errors.md").read_text(encoding="utf-8"), re.MULTILINE)
    assert {(int(status), code) for status, code in listed} == {(error.exit, error.code) for error in classes}
