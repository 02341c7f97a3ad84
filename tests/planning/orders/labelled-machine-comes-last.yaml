# Only one machine has the label that the app selects.
apiVersion: v1
kind: Namespace
metadata: {name: encoder}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: encoder, namespace: encoder}
spec:
  selector:
    matchLabels: {app: encoder}
  template:
    metadata:
      labels: {app: encoder}
    spec:
      nodeSelector: {home.example/gpu: 'true'}
      containers:
      - {name: main, image: 'registry.example/encoder:1'}
