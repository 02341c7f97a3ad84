# The app answers 400 to a forwarded request unless its peer is in a list of proxies. The list is a file in its volume, and has the Pod network of K3s,
# as the configuration.yaml of Home Assistant often does.
apiVersion: v1
kind: Namespace
metadata: {name: hearth}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: hearth, namespace: hearth}
data:
  main.py: |
    import ipaddress
    trusted = [ipaddress.ip_network(text) for text in open("/data/proxies").read().split()]
    def refused(h):
        return h.headers.get("X-Forwarded-For") and not any(ipaddress.ip_address(h.client_address[0].removeprefix("::ffff:")) in network for network in trusted)
    code = open("/app/web.py").read().replace("= (200, ", "= (400, {}) if refused(self) else (200, ")
    assert code.count("refused(self)") == 1, "web.py has changed"
    exec(code)
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: hearth, namespace: hearth}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: hearth, namespace: hearth}
spec:
  selector:
    matchLabels: {app: hearth}
  template:
    metadata:
      labels: {app: hearth}
    spec:
      containers:
      - name: web
        image: ghcr.io/home/web:1
        command:
        - bash
        - -ec
        - |
          [ -e /data/proxies ] || echo "${POD_IP%.*.*}.0.0/16" > /data/proxies
          exec python3 /code/main.py
        env:
        - name: NODE_NAME
          valueFrom:
            fieldRef: {fieldPath: spec.nodeName}
        - name: POD_IP
          valueFrom:
            fieldRef: {fieldPath: status.podIP}
        - {name: FILE, value: /data/ids}
        readinessProbe:
          httpGet: {path: /healthz, port: 8080}
          periodSeconds: 3
          timeoutSeconds: 5
        volumeMounts:
        - {name: data, mountPath: /data}
        - {name: code, mountPath: /code}
      volumes:
      - name: data
        persistentVolumeClaim: {claimName: hearth}
      - name: code
        configMap: {name: hearth}
---
apiVersion: v1
kind: Service
metadata: {name: hearth, namespace: hearth}
spec:
  selector: {app: hearth}
  ports:
  - {name: main, port: 80, targetPort: 8080}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: hearth, namespace: hearth}
spec:
  rules:
  - host: hearth.home.arpa
    http:
      paths:
      - path: /
        pathType: Prefix
        backend:
          service:
            name: hearth
            port: {number: 80}
