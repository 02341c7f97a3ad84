"""A trial: a prepared app starts on Talos, on a copy of its data and cut off, while K3s serves its users.

`draft.py` reads what the trial consists of, with `pods.py`, `volumes.py` and `isolation.py`. `recipe.py` puts the `steps.py` in order, and
`verdict.py` judges what `probe.py` has seen from inside, with the names from `calls.py`. `moves/trial_runs/trial_run.py` runs it.
`waits.py` gives up Pods that never report or end, and `data/copy/volume_copy/reserve.py` says what a trial leaves to the live apps.

If everything moves at once, the same trial runs on K3s. `on_k3s.py` and `exports.py` have what differs in its Pods and its volumes.
"""
