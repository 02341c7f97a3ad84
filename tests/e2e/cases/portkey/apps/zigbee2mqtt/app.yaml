apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: zigbee2mqtt, namespace: zigbee2mqtt}
spec: {storageClassName: ceph-block, accessModes: [ReadWriteOnce], resources: {requests: {storage: 64Mi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: zigbee2mqtt, namespace: zigbee2mqtt}
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector: {matchLabels: {app: zigbee2mqtt}}
  template:
    metadata: {labels: {app: zigbee2mqtt}}
    spec:
      containers:
      - name: web
        image: registry.example/koenkk/zigbee2mqtt:2
        securityContext: {privileged: true} # for the stick, whose path only its volume has
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: SQLITE, value: /data/zigbee2mqtt.db}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: zigbee2mqtt}}]
---
apiVersion: v1
kind: Service
metadata: {name: zigbee2mqtt, namespace: zigbee2mqtt}
spec: {selector: {app: zigbee2mqtt}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: zigbee2mqtt, namespace: zigbee2mqtt}
spec:
  rules:
  - host: zigbee2mqtt.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: zigbee2mqtt, port: {number: 80}}}}]}
