"""The VMs under the nodes."""
