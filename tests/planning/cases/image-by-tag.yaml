apiVersion: v1
kind: Namespace
metadata: {name: argocd}
---
apiVersion: v1
kind: Namespace
metadata: {name: diary}
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: diary, namespace: argocd}
spec:
  project: default
  destination: {name: in-cluster, namespace: diary}
  source: {repoURL: 'https://git.example/home', path: diary}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: diary, namespace: diary}
spec:
  selector:
    matchLabels: {app: diary}
  template:
    metadata:
      labels: {app: diary}
    spec:
      containers:
      - name: main
        image: registry.example/diary:1
        volumeMounts:
        - {name: data, mountPath: /data}
      volumes:
      - name: data
        persistentVolumeClaim: {claimName: data}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, namespace: diary}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
  volumeName: diary-data
status: {phase: Bound}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: diary-data}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  claimRef: {kind: PersistentVolumeClaim, namespace: diary, name: data}
  csi:
    driver: rook-ceph.rbd.csi.ceph.com
    volumeHandle: data
    volumeAttributes: {pool: pool, imageName: csi-vol-1}
status: {phase: Bound}
---
apiVersion: v1
kind: Service
metadata: {name: diary, namespace: diary}
spec:
  selector: {app: diary}
  ports:
  - {port: 80}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: diary, namespace: diary}
spec:
  ingressClassName: nginx
  rules:
  - host: diary.home.example
    http:
      paths:
      - path: /
        pathType: Prefix
        backend:
          service:
            name: diary
            port: {number: 80}
