"""The docs describe all verbs and output formats."""

from pathlib import Path

import click
import pytest

from docs.generators import checks_page, site, supported_page
from docs.generators.reference_page import commands_below, page
from portkey_migrate.commands.cli import verbs
from portkey_migrate.commands.cli.root import root
from portkey_migrate.commands.report.drawing import formats

DOCS = Path(__file__).resolve().parents[3] / "docs"


def test_page_of_commands_is_up_to_date() -> None:
    """`make docs` updates it."""
    assert page() == (DOCS / "reference/commands.md").read_text(encoding="utf-8")


def test_page_of_supported_kinds_methods_and_products_is_current() -> None:
    """To update the page, run `make docs`."""
    assert supported_page.page() == (DOCS / "reference/supported.md").read_text(encoding="utf-8")


def test_site_has_the_state_machines_with_their_rules() -> None:
    text = site.for_the_site(DOCS / "reference/state-machines.md")
    assert "planned --> " in text
    assert "| `nobody-needs-it` |" in text


@pytest.mark.parametrize("verb", verbs.VERBS)
def test_each_verb_is_documented(verb: str) -> None:
    manual = (file.read_text(encoding="utf-8") for file in DOCS.rglob("*.md"))
    assert any(f"migrate {verb}" in text for text in manual if "Do not edit this page" not in text)
    assert f"## migrate {verb}" in page()


@pytest.mark.parametrize("name", formats.names())
def test_each_output_format_is_documented(name: str) -> None:
    assert name in page().split("\n## ")[0]


def test_each_option_is_in_the_section_of_its_command() -> None:
    sections = dict(part.split("\n", 1) for part in page().split("\n## "))
    for context in commands_below(click.Context(root, info_name="migrate")):
        for option in context.command.params:
            if isinstance(option, click.Option) and not option.hidden:
                assert any(name in sections[context.command_path] for name in option.opts)


def test_common_option_is_described_once() -> None:
    assert page().count("--state DIR") == 1


def test_check_is_listed_with_its_states_and_tasks() -> None:
    places = checks_page.places("no-data-ends-with-a-pod", {"first": ["no-data-ends-with-a-pod"], "second": []})
    assert list(places) == ["app: prepared, quiesced, routed", "all-at-once: prepared", "node: drained, provisioned", "task: first"]
