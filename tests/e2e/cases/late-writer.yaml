# A StatefulSet whose worker writes a last file 15 seconds after it was told to end.
apiVersion: v1
kind: Namespace
metadata: {name: late}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: late, namespace: late}
spec:
  serviceName: late
  selector: {matchLabels: {app: late}}
  template:
    metadata: {labels: {app: late}}
    spec:
      terminationGracePeriodSeconds: 60
      containers:
      - name: web
        image: registry.example/late:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: FILE, value: /data/ids}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}]
      - name: worker
        image: busybox:1
        command: [sh, -c, 'trap "sleep 15; echo $NODE_NAME >/data/last; exit" TERM; while :; do sleep 1; done']
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Service
metadata: {name: late, namespace: late}
spec: {selector: {app: late}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: late, namespace: late}
spec:
  rules:
  - host: late.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: late, port: {number: 80}}}}]}
