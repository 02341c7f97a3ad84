# One app without data.
apiVersion: v1
kind: Namespace
metadata: {name: pantry}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: pantry, namespace: pantry}
spec:
  selector:
    matchLabels: {app: pantry}
  template:
    metadata:
      labels: {app: pantry}
    spec:
      containers:
      - {name: main, image: 'example.org/pantry:1'}
