# Three apps in one namespace, with a common Secret. photos has a local volume beside a share. todo has a headless Service and a custom
# resource that `migrate` does not know. board has no data.
apiVersion: v1
kind: Namespace
metadata: {name: house}
---
apiVersion: v1
kind: Secret
metadata: {name: common, namespace: house}
stringData: {greeting: hello}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: photos, namespace: house}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: originals}
spec:
  accessModes: [ReadWriteMany]
  capacity: {storage: 4Ti}
  storageClassName: ""
  nfs: {server: 192.168.1.5, path: /originals}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: originals, namespace: house}
spec: {accessModes: [ReadWriteMany], resources: {requests: {storage: 4Ti}}, storageClassName: "", volumeName: originals}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: photos, namespace: house, labels: {app.kubernetes.io/name: photos}}
spec:
  replicas: 1
  selector: {matchLabels: {app.kubernetes.io/name: photos}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app.kubernetes.io/name: photos}}
    spec:
      containers:
      - name: web
        image: registry.example/photos:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: SAYS, valueFrom: {secretKeyRef: {name: common, key: greeting}}}
        - {name: SQLITE, value: /data/photos.db}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}, {name: originals, mountPath: /originals}]
      volumes:
      - {name: data, persistentVolumeClaim: {claimName: photos}}
      - {name: originals, persistentVolumeClaim: {claimName: originals}}
---
apiVersion: v1
kind: Service
metadata: {name: photos, namespace: house}
spec: {selector: {app.kubernetes.io/name: photos}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: photos, namespace: house, labels: {app.kubernetes.io/name: photos}}
spec:
  rules:
  - host: photos.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: photos, port: {number: 80}}}}]}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: todo, namespace: house}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: todo, namespace: house, labels: {app.kubernetes.io/name: todo}}
spec:
  replicas: 1
  selector: {matchLabels: {app.kubernetes.io/name: todo}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app.kubernetes.io/name: todo}}
    spec:
      containers:
      - name: web
        image: registry.example/todo:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: SAYS, valueFrom: {secretKeyRef: {name: common, key: greeting}}}
        - {name: FILE, value: /data/todo.txt}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: todo}}]
---
apiVersion: v1
kind: Service
metadata: {name: todo, namespace: house}
spec: {selector: {app.kubernetes.io/name: todo}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: todo, namespace: house, labels: {app.kubernetes.io/name: todo}}
spec:
  rules:
  - host: todo.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: todo, port: {number: 80}}}}]}
---
apiVersion: v1
kind: Service
metadata: {name: todo-peers, namespace: house}
spec: {clusterIP: None, selector: {app.kubernetes.io/name: todo}}
---
apiVersion: home.example/v1
kind: Person
metadata: {name: todo, namespace: house, labels: {app.kubernetes.io/name: todo}}
spec: {password: not-for-the-journal}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: board, namespace: house, labels: {app.kubernetes.io/name: board}}
spec:
  replicas: 2
  selector: {matchLabels: {app.kubernetes.io/name: board}}
  strategy: {type: RollingUpdate}
  template:
    metadata: {labels: {app.kubernetes.io/name: board}}
    spec:
      containers:
      - name: web
        image: registry.example/board:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: SAYS, valueFrom: {secretKeyRef: {name: common, key: greeting}}}
        - {name: DRAIN, value: "3"}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
---
apiVersion: v1
kind: Service
metadata: {name: board, namespace: house}
spec: {selector: {app.kubernetes.io/name: board}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: board, namespace: house, labels: {app.kubernetes.io/name: board}}
spec:
  rules:
  - host: board.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: board, port: {number: 80}}}}]}
