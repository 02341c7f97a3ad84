schema: portkey.dev/v1
name: one-application
timezone: Europe/Berlin
source: { kind: k3s }
target: { kind: talos }
