"""The objects that carry TCP connections between the clusters, and the configuration of HAProxy in them (docs/reference/traffic.md).

caller → Service of the app → relay ══ mutual TLS ══> entrance → Service pm-to-NAME → Pod of the app
"""
