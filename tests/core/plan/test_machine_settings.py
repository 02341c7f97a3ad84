"""The settings of all machines, and those of one node."""

MIGRATION = """\
schema: portkey.dev/v1
name: small
timezone: Europe/Berlin
source: {kind: k3s}
target: {kind: talos, machines: {patches: [all.yaml, last.yaml], gateway: 10.0.0.1}}
nodes:
  one: {vm: 101, becomes: controlplane, patches: [gpu.yaml, last.yaml], gateway: 10.0.0.254}
  two: {vm: 102, becomes: worker}
"""


def test_patches_of_a_node_follow_those_of_all_machines_and_each_is_applied_once(load_plan):
    one, two = (node.machine for node in load_plan({"migration.yaml": MIGRATION}).nodes.values())
    assert (one.patches, one.gateway) == (("all.yaml", "gpu.yaml", "last.yaml"), "10.0.0.254")
    assert (two.patches, two.gateway) == (("all.yaml", "last.yaml"), "10.0.0.1")
