"""The part of a long suite that the variable SAMPLE selects."""

import os

from portkey_migrate.commands.rehearsal.sampling import Sample


def sample_from_environment():
    return Sample(os.environ.get("SAMPLE", ""))
