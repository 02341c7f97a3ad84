"""Reads a live K3s cluster and proposes a plan for it. It changes nothing.

| file | what it does |
|---|---|
| `contents.py` | has the objects of a cluster by kind |
| `products.py` | recognizes the products of a cluster |
| `components.py` | knows how Helm installs the products of a platform |
| `apps.py` | describes each app that `discovery` has found |
| `applications.py` | says which Applications of Argo CD can be written without secrets |
| `overview.py` | lists everything for `migrate inventory` |
| `machines.py` | describes the machines |
| `addresses.py` | proposes addresses for Services |
| `home.py` | all of it together, what differs from the last time, and what its owner should know |
| `files.py`, `phases.py` | write the plan |
"""
