"""Proxmox VE as `migrate` uses it: VMs with their configuration, disks, snapshots and power, and tasks. `server.py` answers the requests."""
