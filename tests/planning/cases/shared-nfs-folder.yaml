apiVersion: v1
kind: Namespace
metadata: {name: music}
---
apiVersion: v1
kind: Namespace
metadata: {name: tagger}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: music, namespace: music}
spec:
  selector:
    matchLabels: {app: music}
  template:
    metadata:
      labels: {app: music}
    spec:
      containers:
      - name: main
        image: registry.example/music:1
        volumeMounts:
        - {name: data, mountPath: /data}
      volumes:
      - name: data
        nfs: {server: 192.168.1.5, path: /tank/music}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: tagger, namespace: tagger}
spec:
  selector:
    matchLabels: {app: tagger}
  template:
    metadata:
      labels: {app: tagger}
    spec:
      containers:
      - name: main
        image: registry.example/tagger:1
        volumeMounts:
        - {name: data, mountPath: /data}
      volumes:
      - name: data
        nfs: {server: 192.168.1.5, path: /tank}
