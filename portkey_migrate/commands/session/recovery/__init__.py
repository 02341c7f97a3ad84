"""The ways back after a loss: copies of the journal, and snapshots of the VMs (docs/trouble/recovery.md)."""
