"""New worlds of the lab. Building one takes much longer than copying it."""

import pickle
from functools import cache

from portkey_migrate.lab.world import Simulation
from portkey_migrate.lab.worlds import catalog as worlds


@cache
def _saved(name: str, seed: int) -> bytes:
    return pickle.dumps(worlds.make(name, seed))


def new_world(name: str, seed: int) -> Simulation:
    return pickle.loads(_saved(name, seed))  # noqa: S301 (created in this file)
