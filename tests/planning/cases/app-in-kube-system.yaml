apiVersion: apps/v1
kind: Deployment
metadata: {name: ldap, namespace: kube-system}
spec:
  selector:
    matchLabels: {app: ldap}
  template:
    metadata:
      labels: {app: ldap}
    spec:
      containers:
      - name: main
        image: registry.example/ldap:1
        volumeMounts:
        - {name: data, mountPath: /data}
      volumes:
      - name: data
        persistentVolumeClaim: {claimName: ldap}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: ldap, namespace: kube-system}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
  volumeName: kube-system-ldap
status: {phase: Bound}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: kube-system-ldap}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  claimRef: {kind: PersistentVolumeClaim, namespace: kube-system, name: ldap}
  csi: {driver: driver.longhorn.io, volumeHandle: ldap}
status: {phase: Bound}
---
apiVersion: v1
kind: Service
metadata: {name: ldap, namespace: kube-system}
spec:
  selector: {app: ldap}
  ports:
  - {port: 80}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: ldap, namespace: kube-system}
spec:
  ingressClassName: nginx
  rules:
  - host: ldap.home.example
    http:
      paths:
      - path: /
        pathType: Prefix
        backend:
          service:
            name: ldap
            port: {number: 80}
