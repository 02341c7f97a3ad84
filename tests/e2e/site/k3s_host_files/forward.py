#!/usr/bin/python3 -IS
"""Installed on a K3s host as `systemctl` and `k3s`: lets the test process answer the command."""

import json
import os
import socket
import sys

with socket.socket(socket.AF_UNIX) as connection:
    connection.connect("/run/stand-ins.socket")
    connection.sendall(json.dumps({"argv": sys.argv, "root": os.geteuid() == 0}).encode() + b"\n")
    reply = json.load(connection.makefile())
sys.stdout.write(reply["stdout"])
sys.stderr.write(reply["stderr"])
sys.exit(reply["status"])
