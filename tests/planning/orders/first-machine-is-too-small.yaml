# The Pods fit on three machines, but not on two.
apiVersion: v1
kind: Namespace
metadata: {name: farm}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: ants
  namespace: farm
  labels: {app.kubernetes.io/instance: ants}
spec:
  replicas: 40
  selector:
    matchLabels: {app: ants}
  template:
    metadata:
      labels: {app: ants}
    spec:
      containers:
      - name: main
        image: registry.example/ants:1
        resources:
          requests: {memory: 128Mi}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: bees
  namespace: farm
  labels: {app.kubernetes.io/instance: bees}
spec:
  replicas: 40
  selector:
    matchLabels: {app: bees}
  template:
    metadata:
      labels: {app: bees}
    spec:
      containers:
      - name: main
        image: registry.example/bees:1
        resources:
          requests: {memory: 128Mi}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: cows
  namespace: farm
  labels: {app.kubernetes.io/instance: cows}
spec:
  replicas: 40
  selector:
    matchLabels: {app: cows}
  template:
    metadata:
      labels: {app: cows}
    spec:
      containers:
      - name: main
        image: registry.example/cows:1
        resources:
          requests: {memory: 128Mi}
