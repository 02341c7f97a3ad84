# Two apps in one namespace, each with a volume, and a third workload. All of them use one Secret.
apiVersion: v1
kind: Namespace
metadata: {name: media}
---
apiVersion: v1
kind: Secret
metadata: {name: common, namespace: media}
stringData: {SAYS: hello}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: indexer, namespace: media}
spec:
  replicas: 1
  selector: {matchLabels: {app: indexer}}
  template:
    metadata: {labels: {app: indexer}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: web, image: registry.example/indexer:1, envFrom: [{secretRef: {name: common}}]}]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: films, namespace: media}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: films, namespace: media}
spec:
  replicas: 1
  selector: {matchLabels: {app: films}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: films}}
    spec:
      containers:
      - name: web
        image: registry.example/films:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: SQLITE, value: /data/films.db}
        envFrom: [{secretRef: {name: common}}]
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: films}}]
---
apiVersion: v1
kind: Service
metadata: {name: films, namespace: media}
spec: {selector: {app: films}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: films, namespace: media}
spec:
  rules:
  - host: films.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: films, port: {number: 80}}}}]}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: music, namespace: media}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: music, namespace: media}
spec:
  replicas: 1
  selector: {matchLabels: {app: music}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: music}}
    spec:
      containers:
      - name: web
        image: registry.example/music:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: SQLITE, value: /data/music.db}
        envFrom: [{secretRef: {name: common}}]
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: music}}]
---
apiVersion: v1
kind: Service
metadata: {name: music, namespace: media}
spec: {selector: {app: music}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: music, namespace: media}
spec:
  rules:
  - host: music.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: music, port: {number: 80}}}}]}
