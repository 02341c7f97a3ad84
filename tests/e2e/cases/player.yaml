# A media server with its settings in a claim, and a disk: as a whole, one folder of it, and another folder through a claim.
apiVersion: v1
kind: Namespace
metadata: {name: player}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: player, namespace: player}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: music}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 2Ti}
  storageClassName: by-hand
  local: {path: /var/mnt/disk/music}
  nodeAffinity:
    required:
      nodeSelectorTerms:
      - matchExpressions: [{key: kubernetes.io/os, operator: Exists}]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: music, namespace: player}
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: by-hand
  resources:
    requests: {storage: 2Ti}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: player, namespace: player}
spec:
  selector:
    matchLabels: {app: player}
  template:
    metadata:
      labels: {app: player}
    spec:
      containers:
      - name: web
        image: ghcr.io/home/web:1
        env:
        - name: NODE_NAME
          valueFrom:
            fieldRef: {fieldPath: spec.nodeName}
        - {name: FILE, value: /disk/ids}
        readinessProbe:
          httpGet: {path: /healthz, port: 8080}
          periodSeconds: 3
          timeoutSeconds: 5
        volumeMounts:
        - {name: data, mountPath: /data}
        - {name: disk, mountPath: /disk}
        - {name: films, mountPath: /films, readOnly: true}
        - {name: music, mountPath: /music}
      volumes:
      - name: data
        persistentVolumeClaim: {claimName: player}
      - {name: disk, hostPath: {path: /var/mnt/disk}}
      - {name: films, hostPath: {path: /var/mnt/disk/films}}
      - {name: music, persistentVolumeClaim: {claimName: music}}
---
apiVersion: v1
kind: Service
metadata: {name: player, namespace: player}
spec:
  selector: {app: player}
  ports:
  - {name: http, port: 80, targetPort: 8080}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: player, namespace: player}
spec:
  rules:
  - host: player.home.arpa
    http:
      paths:
      - path: /
        pathType: Prefix
        backend:
          service:
            name: player
            port: {number: 80}
