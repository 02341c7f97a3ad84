"""What a new cluster gets one after the other: its API, its Nodes, and the components that operators install.

`clusters.py` creates the cluster when Talos is bootstrapped. `components.py` lists the charts and what each of them brings along.
`controllers.py` holds the controllers that only such a cluster has.
"""
