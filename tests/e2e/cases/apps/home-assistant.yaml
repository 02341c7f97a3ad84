# Home Assistant trusts only the proxies in the Pod network of K3s.
apiVersion: v1
kind: Namespace
metadata: {name: home-assistant}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: first-settings, namespace: home-assistant}
data:
  configuration.yaml: |
    frontend:
    history:
    logbook:
    counter: {clicks: {}}
    mqtt: {sensor: [{name: meter, state_topic: home/meter, qos: 1}]}
    http:
      use_x_forwarded_for: true
      trusted_proxies:
        - 10.42.0.0/16
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: home-assistant, namespace: home-assistant}
spec:
  replicas: 1
  selector: {matchLabels: {app: home-assistant}}
  serviceName: home-assistant
  volumeClaimTemplates: [{metadata: {name: config}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 2Gi}}}}]
  template:
    metadata: {labels: {app: home-assistant}}
    spec:
      initContainers:
      - name: first-settings
        image: busybox:1.37
        command: [sh, -c, "[ -e /config/configuration.yaml ] || cp /first/configuration.yaml /config/"]
        volumeMounts: [{name: config, mountPath: /config}, {name: first, mountPath: /first}]
      containers:
      - name: home-assistant
        image: registry.example/home-assistant:2026.12.4
        ports: [{name: http, containerPort: 8123}]
        readinessProbe: {httpGet: {path: /, port: http}, periodSeconds: 10, timeoutSeconds: 5}
        livenessProbe: {httpGet: {path: /, port: http}, periodSeconds: 20, timeoutSeconds: 5, failureThreshold: 12}
        volumeMounts: [{name: config, mountPath: /config}]
      volumes: [{name: first, configMap: {name: first-settings}}]
---
apiVersion: v1
kind: Service
metadata: {name: home-assistant, namespace: home-assistant}
spec: {selector: {app: home-assistant}, ports: [{name: http, port: 8080, targetPort: http}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: home-assistant, namespace: home-assistant}
spec:
  rules:
  - host: ha.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: home-assistant, port: {number: 8080}}}}]}
