"""The settings, patches and extensions of each machine that gets Talos."""
