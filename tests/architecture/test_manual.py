"""The links and paths of the manual lead somewhere, its list of errors is complete, and it tells no history."""

import re
from pathlib import Path

import pytest

from docs.generators import site
from portkey_migrate.core import errors

REPOSITORY = Path(__file__).parents[2]
PAGES = sorted(
    [*REPOSITORY.glob("*.md"), *REPOSITORY.glob("[!.]*/README.md"), *REPOSITORY.glob("docs/**/*.md"), *REPOSITORY.glob("tests/*/README.md")]
)
#: Folders that exist only after a command or a test has run, and the prefix of a key in a ResourceQuota.
NOT_IN_THE_REPOSITORY = re.compile(r"git/|talos/(machines|rebuild)/|state/.+|(undo|charts|runs|site0|count)/")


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


def ends_of_real_paths():
    """For a/b/c.py: `c.py`, `b/c.py`, `a/b/c.py`, `b/`, `a/b/` and `a/`. A folder with only a cache does not count."""
    folders = ("portkey_migrate", "tests", "benchmarks", "docs", "phases", "talos")
    files = [*PAGES, *REPOSITORY.glob("*.py"), *(path for folder in folders for path in (REPOSITORY / folder).rglob("*.*") if path.suffix != ".pyc")]
    ends = set()
    for file in files:
        parts = re.findall(r"[^/]+/?", file.relative_to(REPOSITORY).as_posix())
        ends.update("".join(parts[start:end]) for end in range(len(parts) + 1) for start in range(end))
    return ends


def test_each_module_and_folder_that_is_named_in_backticks_exists():
    real = ends_of_real_paths()
    missing = [
        f"{file.relative_to(REPOSITORY)}: {path}"
        for file in [*PAGES, *REPOSITORY.glob("portkey_migrate/**/*.py"), *REPOSITORY.glob("phases/*.yaml")]
        for path in re.findall(r"`(\w[\w/]*(?:\.py|/))(?:::\w+)?`", file.read_text(encoding="utf-8"))
        if path not in real and not NOT_IN_THE_REPOSITORY.fullmatch(path)
    ]
    assert not missing, "\n".join(missing)


def test_menu_has_each_page_of_the_manual_once():
    listed = [page for group in site.menu() for entries in group.values() for entry in entries for page in entry.values()]
    pages = (page for page in site.DOCS.glob("*/*.md") if page.parent.name not in ("decisions", "facts") or page.name == "README.md")
    assert sorted(listed) == sorted(str(page.relative_to(site.DOCS)) for page in pages)


def cited_pages(files):
    cited = set()
    for file in files:
        cited.update(re.findall(r"(?<![\w/])docs/([a-z0-9/-]+\.md(?:#[a-z0-9-]+)?)", file.read_text(encoding="utf-8")))
    assert cited
    return cited


def test_each_page_and_heading_that_the_package_cites_exists():
    cited = cited_pages([*REPOSITORY.glob("portkey_migrate/**/*.py"), *REPOSITORY.glob("phases/*.yaml")])
    assert [link for link in cited if not leads_somewhere(site.DOCS / "index.md", link)] == []


def test_page_of_errors_has_each_code_with_its_exit_status():
    classes = [value for value in vars(errors).values() if isinstance(value, type) and issubclass(value, errors.MigrateError)]
    listed = re.findall(r"^\| (\d+) \| `(PKM-\d+)` \|", (REPOSITORY / "docs/trouble/troubleshooting.md").read_text(encoding="utf-8"), re.MULTILINE)
    assert {(int(status), code) for status, code in listed} == {(error.exit, error.code) for error in classes}


def history_in(text):
    """The mentions of releases of `migrate`: by a word, by a version in the changelog, or by a commit whose journals are recorded."""
    versions = re.findall(r"^## (\d\S+)", (REPOSITORY / "CHANGELOG.md").read_text(), re.MULTILINE)
    commits = {plan.relative_to(REPOSITORY).parts[2] for plan in REPOSITORY.glob("tests/releases/*/*/phases")}
    names = "|".join(map(re.escape, [*versions, *commits]))
    words = r"(?:earlier|older|previous|former)\s+(?:release|plan)s?|releases\s+up\s+to"
    return re.findall(rf"(?<![\w.])(?:{words}|{names})\b", text, re.IGNORECASE)


@pytest.mark.parametrize("text", ["Earlier\nreleases kept it.", "Since 0.4.0, it is kept.", "Builds before fefa409d keep it."])
def test_history_is_recognized(text):
    assert history_in(text)


def test_manual_tells_no_history():
    """What changed between releases belongs in the changelog. A page for developers may say what `earlier_releases/` is for."""
    found = {}
    for page in [REPOSITORY / "README.md", REPOSITORY / "SECURITY.md", *site.DOCS.rglob("*.md")]:
        paragraphs = [paragraph for paragraph in page.read_text().split("\n\n") if "`earlier_releases/`" not in paragraph]
        if mentions := history_in("\n".join(paragraphs)):
            found[str(page.relative_to(REPOSITORY))] = mentions
    assert found == {}


def test_manual_stays_short():
    """What the program detects and explains belongs in its message."""
    assert sum(len(page.read_text(encoding="utf-8").split()) for page in site.DOCS.rglob("*.md")) <= 80_000
