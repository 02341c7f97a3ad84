"""Each app moves 50 times. The seed chooses the latencies and the faults."""

from itertools import product

import pytest

from portkey_migrate.commands.rehearsal.rehearse import rehearse
from tests.long.figures import show_figures
from tests.long.rehearsals.verdict import errors_of
from tests.support.samples import sample_from_environment

pytestmark = pytest.mark.world("fork")

MOVES = list(product(("app/vaultwarden", "app/speedtest"), range(1, 51)))


@pytest.mark.parametrize(("subject", "seed"), sample_from_environment().choose(MOVES, 4, "rehearsals", kind=lambda move: move[0]))
def test_move_with_random_faults_is_clean(repo, scratch, subject, seed):
    document = rehearse(subject, seed=seed, home=repo, folder=scratch)
    show_figures(document)
    assert errors_of(document) == []
