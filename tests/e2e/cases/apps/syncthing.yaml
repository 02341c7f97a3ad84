# Syncthing sends each file in the claim `documents` to its peer.
apiVersion: v1
kind: Namespace
metadata: {name: syncthing}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: syncthing, namespace: syncthing}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 2Gi}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: documents, namespace: syncthing}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 2Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: syncthing, namespace: syncthing}
spec:
  replicas: 1
  selector: {matchLabels: {app: syncthing}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: syncthing}}
    spec:
      securityContext: {fsGroup: 1000}
      containers:
      - name: syncthing
        image: syncthing/syncthing:2.0.15
        env: [{name: STGUIAPIKEY, value: only-for-this-test}]
        ports: [{name: http, containerPort: 8384}, {name: sync, containerPort: 22000}, {name: quic, containerPort: 22000, protocol: UDP}, {name: discovery, containerPort: 21027, protocol: UDP}]
        readinessProbe: {httpGet: {path: /rest/noauth/health, port: http}, timeoutSeconds: 5}
        volumeMounts: [{name: data, mountPath: /var/syncthing}, {name: documents, mountPath: /documents}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: syncthing}}, {name: documents, persistentVolumeClaim: {claimName: documents}}]
---
apiVersion: v1
kind: Service
metadata: {name: syncthing, namespace: syncthing}
spec: {selector: {app: syncthing}, ports: [{name: http, port: 8384}]}
---
apiVersion: v1
kind: Service
metadata: {name: sync, namespace: syncthing}
spec: {type: LoadBalancer, selector: {app: syncthing}, ports: [{name: sync, port: 22000}, {name: quic, port: 22000, protocol: UDP}, {name: discovery, port: 21027, protocol: UDP}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: syncthing, namespace: syncthing}
spec:
  rules:
  - host: sync.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: syncthing, port: {number: 8384}}}}]}
