"""The addresses and node ports that move from K3s to Talos: those of an app's Services, and that of the ingress."""
