"""Plans as people and their editors write them."""

import re

import pytest

from portkey_migrate.commands.session import plan_files
from portkey_migrate.commands.session.plan_files import names
from portkey_migrate.core.plan import times
from portkey_migrate.core.plan.loader import load

MERGED = """\
apps:
  alpha: &common {method: stateless, outage: 3m, soak: 1h}
  beta:
    outage: 1m
    <<: [{soak: 2h}, *common]
"""


def test_own_key_wins_over_merged_ones_and_the_first_mapping_over_the_second(load_plan):
    beta = load_plan({"apps.yaml": MERGED}).apps["beta"]
    assert (beta.method, beta.outage, beta.soak) == ("stateless", 60.0, 7200.0)


def test_fault_in_a_merged_key_names_the_line_on_which_it_is_written(faults):
    found = faults({"apps.yaml": MERGED.replace("method: stateless", "method: statless")})
    assert [fault.split(": ")[:2] for fault in found] == [["phases/apps.yaml:2:27", f"apps.{name}.method"] for name in ("alpha", "beta")]


@pytest.mark.parametrize("merged", ["text", "[[]]", "*itself"])
def test_merge_of_anything_but_another_mapping_is_a_fault(faults, merged):
    (fault,) = faults({"apps.yaml": f"apps:\n  alpha: {{method: stateless}}\n  beta: &itself {{method: stateless, <<: {merged}}}\n"})
    assert "apps.beta.<<: should be another mapping, or a list of them" in fault


@pytest.mark.parametrize("name", ["._1-first.yaml", ".#apps.yaml"])
def test_hidden_file_is_ignored(load_plan, name):
    assert [phase.name for phase in load_plan({name: b"\0\5\26\7"}).phases] == ["1-first"]


@pytest.mark.parametrize(
    ("text", "days"),
    [("Sat,Sun 14:00-18:00", [(5, 6)]), ("Mon-Wed, Fri 10:00-16:00, Sun 09:00-12:00", [(0, 1, 2, 4), (6,)])],
)
def test_window_lists_days_with_commas(text, days):
    window = times.parse_window(text)
    assert [span.days for span in (window, *window.also)] == days
    assert re.fullmatch(times.WINDOW_PATTERN, text)


@pytest.mark.parametrize("text", ["Sat, 14:00-18:00", "Sat 14:00-18:00, Sun", "Mon-Wed-Fri 10:00-16:00", "Sat 14:00-18:00,"])
def test_window_with_a_missing_part_is_refused(text):
    with pytest.raises(ValueError, match="should be a window"):
        times.parse_window(text)


def test_large_file_is_refused_before_it_is_parsed(faults):
    assert "phases/1-first.yaml:1:1: is larger than 4 MiB, the limit for a plan file" in faults({"1-first.yaml": "[" * (5 * 2**20)})


def test_files_can_end_with_yml(load_plan, tmp_path):
    plan = load_plan({})
    for file in list(tmp_path.glob("**/phases/*.yaml")):
        file.rename(file.with_suffix(".yml"))
    renamed = load(file.parents[1], names())
    assert (list(renamed.apps), [phase.name for phase in renamed.phases]) == (list(plan.apps), [phase.name for phase in plan.phases])


@pytest.mark.parametrize("suffix", [".yaml", ".yml"])
def test_copy_for_a_rollback_is_the_same_plan(load_plan, tmp_path, suffix):
    load_plan({})
    for file in list(tmp_path.glob("**/phases/*.yaml")):
        file.rename(file.with_suffix(suffix))
    plan = load(file.parents[1], names())
    plan_files.save_recorded_plan(plan, tmp_path / "state")
    assert load(tmp_path / "state" / "plans" / plan.hash, names()).hash == plan.hash
