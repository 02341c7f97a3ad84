"""Each citation of docs/facts/ leads to a fact, each fact has evidence, and each part of the lab cites the facts that it reproduces."""

import ast
import re
import subprocess
from pathlib import Path

import pytest

from portkey_migrate.lab import faults, latency

REPOSITORY = Path(__file__).parents[2]
LAB = REPOSITORY / "portkey_migrate" / "lab"
CITATION = re.compile(r"\bfacts/([a-z0-9-]+)(?:\.md)?#([a-z0-9-]+)")
EVIDENCE = re.compile(r"^- (Tested|Measured|Source|Assumed, (?:kinder|harsher|unclear)): \S", re.MULTILINE)
PAGES = {page.stem: page.read_text(encoding="utf-8") for page in sorted((REPOSITORY / "docs" / "facts").glob("*.md"))}
#: The text of each fact by page and heading. The heading is written as in a link.
FACTS = {
    (page, re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-")): text
    for page, content in PAGES.items()
    for title, text in re.findall(r"^### ([^\n]+)\n(.+?)(?=^##|\Z)", content, re.MULTILINE | re.DOTALL)
}
_HELPERS = ("__init__.py", "controller.py", "records.py")
#: The modules of the lab that imitate a real system.
PARTS = [
    *(
        part
        for folder in ("api", "controllers", "gitops", "machines", "network", "pve", "storage")
        for part in sorted((LAB / folder).glob("*.py"))
        if part.name not in _HELPERS
    ),
    *(
        LAB / f"{name}.py"
        for name in (
            "commands/talosctl",
            "commands/talosctl_files",
            "connection/sessions",
            "environment",
            "programs/containers",
            "verdict/cluster_audit",
            "worlds/chart",
        )
    ),
]


@pytest.mark.world("subprocess")
def test_each_citation_leads_to_a_fact() -> None:
    """In code, tests and docs, and between the pages of facts."""
    tracked = subprocess.run(["git", "ls-files", "-co", "--exclude-standard"], cwd=REPOSITORY, capture_output=True, text=True, check=True).stdout
    files = [REPOSITORY / name for name in tracked.splitlines() if name.endswith((".py", ".md", ".yaml", ".toml"))]
    cited = {(file.name, *citation) for file in files if file.is_file() for citation in CITATION.findall(file.read_text(encoding="utf-8"))}
    cited |= {
        (page, linked_page or page, fact)
        for page, text in PAGES.items()
        for linked_page, fact in re.findall(r"\]\((?:([a-z0-9-]+)\.md)?#([^)]+)\)", text)
    }
    assert cited
    assert sorted(citation for citation in cited if citation[1:] not in FACTS) == []


@pytest.mark.parametrize("fact", FACTS, ids="#".join)
def test_each_fact_has_evidence(fact: tuple[str, str]) -> None:
    """A source has a public address. A test exists and can run against a real server."""
    assert EVIDENCE.search(FACTS[fact])
    for source in re.findall(r"^- Source: (.+(?:\n  .+)*)", FACTS[fact], re.MULTILINE):
        assert "](https://" in source
    for test in re.findall(r"^- Tested: `(.+)`", FACTS[fact], re.MULTILINE):
        name, _, function = test.partition("::")
        assert name.startswith(("tests/lab/contract/", "tests/servers/conformance/"))
        body = (REPOSITORY / name).read_text(encoding="utf-8")
        assert not function or function in {node.name for node in ast.parse(body).body if isinstance(node, ast.FunctionDef)}


@pytest.mark.parametrize("part", PARTS, ids=lambda part: str(part.relative_to(LAB)))
def test_each_part_of_the_lab_cites_facts(part: Path) -> None:
    """They show how far a rehearsal can be trusted."""
    assert CITATION.search(ast.get_docstring(ast.parse(part.read_text(encoding="utf-8"))) or "")


@pytest.mark.parametrize("name", faults.FAULTS)
def test_each_fault_of_the_lab_cites_a_fact(name: str) -> None:
    assert CITATION.search(faults.FAULTS[name].__doc__ or "")


@pytest.mark.parametrize("name", latency.RANGES)
def test_each_range_of_durations_is_described(name: str) -> None:
    assert f"`{name}`" in FACTS["simplifications", "durations"]
