# gallery has a local volume beside a share. scanner writes to the same share, and has its database in a folder of its node.
apiVersion: v1
kind: Namespace
metadata: {name: gallery}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: gallery, namespace: gallery}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: gallery, namespace: gallery}
spec:
  replicas: 1
  selector: {matchLabels: {app: gallery}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: gallery}}
    spec:
      containers:
      - name: web
        image: registry.example/gallery:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: SQLITE, value: /data/gallery.db}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}, {name: pictures, mountPath: /pictures}]
      volumes:
      - {name: data, persistentVolumeClaim: {claimName: gallery}}
      - {name: pictures, persistentVolumeClaim: {claimName: pictures}}
---
apiVersion: v1
kind: Service
metadata: {name: gallery, namespace: gallery}
spec: {selector: {app: gallery}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: gallery, namespace: gallery}
spec:
  rules:
  - host: gallery.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: gallery, port: {number: 80}}}}]}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: pictures}
spec:
  accessModes: [ReadWriteMany]
  capacity: {storage: 4Ti}
  nfs: {server: 192.168.1.5, path: /pictures}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: pictures, namespace: gallery}
spec: {accessModes: [ReadWriteMany], resources: {requests: {storage: 4Ti}}, storageClassName: "", volumeName: pictures}
---
apiVersion: v1
kind: Namespace
metadata: {name: scanner}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: scanner, namespace: scanner}
spec:
  replicas: 1
  selector: {matchLabels: {app: scanner}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: scanner}}
    spec:
      containers:
      - name: web
        image: registry.example/scanner:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: SQLITE, value: /data/scanner.db}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}, {name: pictures, mountPath: /pictures}]
      volumes:
      - {name: data, hostPath: {path: /var/scans, type: DirectoryOrCreate}}
      - {name: pictures, nfs: {server: 192.168.1.5, path: /pictures}}
---
apiVersion: v1
kind: Service
metadata: {name: scanner, namespace: scanner}
spec: {selector: {app: scanner}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: scanner, namespace: scanner}
spec:
  rules:
  - host: scanner.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: scanner, port: {number: 80}}}}]}
