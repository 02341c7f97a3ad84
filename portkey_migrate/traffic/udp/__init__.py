"""Carries UDP between the clusters without a program of ours (docs/reference/traffic.md#udp).

client → Service of the app → its slice NAME-pm-udp ──> node port of pm-udp-NAME on the other cluster → Pod of the app

`pm-udp-NAME` leads only to Pods, so no datagram can circle.
"""
