"""Disks with only data, which Talos mounts again: no file of them is copied."""
