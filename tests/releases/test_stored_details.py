"""The values that 0.5.0 has stored in results, and that today's code reads, keep their keys."""

from dataclasses import fields

from portkey_migrate.core.model.results import Details
from portkey_migrate.moves import registry  # noqa: F401 (it imports all checks and steps)
from portkey_migrate.moves.rollback import undos  # noqa: F401 (the engine has details too)
from portkey_migrate.moves.subjects import shared_steps  # noqa: F401 (as above)

STORED = """
    addresses address answered answers backed_up bytes connection_wait content declared delay_seconds deleted differences digests digests_of_tags
    direct disk_sizes downtime_parts ended equal expected_downtime exposed files filled_on findings given_up has_probes healthy lacked_mounts
    least_content managers most_content names needed_by needs_hands needs_no_start no_return nodes nodes_with_images not_ready oldest
    operated_digests outcome path pod_seconds pull_problem pulled_tag restart_failed_in rows running_digests seconds servers sha256 silent
    snapshot start_seconds starts_empty states store store_size unread volume_machines without_route witnesses
"""


def names_of_fields(class_):
    names = {field.name for field in fields(class_)}
    return names.union(*map(names_of_fields, class_.__subclasses__()))


def test_each_stored_value_has_a_field():
    assert set(STORED.split()) - names_of_fields(Details) == set()
