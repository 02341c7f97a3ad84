"""The copy of a volume that only one cluster can use. `volume_copy/` is the program that runs in its Pods."""
