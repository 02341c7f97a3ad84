# The home of docs/start/three-machines.md: a default K3s on three small PCs with one disk each. pc1 is the server, and all names point to it.
# It has the apps of attic, and no Talos yet.
like: solo
name: shelf
dns: {"*.home.arpa": 192.168.1.11}

clusters:
  source:
    flux: {path: clusters/shelf}
    ingress: 192.168.1.11
    nodes:
      solo: null
      pc1: {ip: 192.168.1.11, cpu: "4", memory: 8000Mi}
      pc2: {ip: 192.168.1.12, cpu: "4", memory: 8000Mi, agent: true}
      pc3: {ip: 192.168.1.13, cpu: "4", memory: 8000Mi, agent: true}
  target:
    flux: null                               # the plan installs it
