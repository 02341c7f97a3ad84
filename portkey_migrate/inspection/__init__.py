"""Reads a live K3s cluster and proposes a plan for it. It changes nothing.

| file | what it does |
|---|---|
| `contents.py` | lists the objects of a cluster, and keeps no values that could be secret |
| `products.py` | recognizes the products of a cluster |
| `components.py` | knows the components that are part of a platform, and how Helm installs them |
| `apps.py` | groups workloads to apps |
| `methods.py` | proposes how an app moves, with the reason |
| `machines.py` | describes the machines |
| `addresses.py` | proposes addresses for Services |
| `home.py` | all of it together, what differs from the last time, and what its owner should know |
| `files.py`, `phases.py` | write the plan |
"""
