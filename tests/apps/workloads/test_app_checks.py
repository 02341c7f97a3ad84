"""Checks of the app on the source."""

from itertools import chain, repeat

import pytest

from portkey_migrate.core.ports import HttpReply
from portkey_migrate.moves.registry import check_by_id
from tests.support.speedtest import Clusters

NO_REPLY, OK = HttpReply(0, {}, b"", error="the connection was cut"), HttpReply(200, {}, b"hello", "cert")


@pytest.mark.parametrize(("replies", "verdict"), [([NO_REPLY, OK], "ok"), ([NO_REPLY, NO_REPLY], "block")])
def test_one_lost_reply_does_not_mean_that_the_app_is_down(clusters: Clusters, replies: list[HttpReply], verdict: str) -> None:
    """The last reply is also that to each later request."""
    left = chain(replies, repeat(replies[-1]))
    context = clusters.context()
    context.fetcher = lambda *_: next(left)
    assert check_by_id("hosts-answer-before-the-move").run(context).verdict == verdict
