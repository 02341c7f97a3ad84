"""Talos Linux, through `talosctl`."""
