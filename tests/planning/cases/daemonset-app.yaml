apiVersion: v1
kind: Namespace
metadata: {name: tunnel}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: cloudflared, namespace: tunnel}
spec:
  selector:
    matchLabels: {app: cloudflared}
  template:
    metadata:
      labels: {app: cloudflared}
    spec:
      containers:
      - {name: main, image: 'cloudflare/cloudflared:2025.1.0'}
