schema: portkey.dev/v1
name: no-data
timezone: UTC
source: { kind: k3s }
target: { kind: talos }
