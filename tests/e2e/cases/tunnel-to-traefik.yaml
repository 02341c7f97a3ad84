# The connector of a tunnel, as a test double. It posts what it has seen to edge.example.net:7844, and gets its routes as the answer.
{apiVersion: v1, kind: Namespace, metadata: {name: page}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: page, namespace: page}
spec:
  selector: {matchLabels: {app: page}}
  template:
    metadata: {labels: {app: page}}
    spec:
      containers:
      - name: web
        image: ghcr.io/home/web:1
        command: [/app/web.py]
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 5, timeoutSeconds: 20}
---
apiVersion: v1
kind: Service
metadata: {name: page, namespace: page}
spec: {selector: {app: page}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: page, namespace: page}
spec:
  rules:
  - host: page.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: page, port: {number: 80}}}}]}
---
{apiVersion: v1, kind: Namespace, metadata: {name: cloudflared}}
---
{apiVersion: v1, kind: Secret, metadata: {name: tunnel, namespace: cloudflared}, stringData: {token: not-a-real-token}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: cloudflared, namespace: cloudflared}
spec:
  selector: {matchLabels: {app: cloudflared}}
  template:
    metadata: {labels: {app: cloudflared}}
    spec:
      containers:
      - name: cloudflared
        image: cloudflare/cloudflared:2026.1.1
        env:
        - {name: TUNNEL_TOKEN, valueFrom: {secretKeyRef: {name: tunnel, key: token}}}
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        command:
        - python3
        - -c
        - |
          import json, os, signal, time, urllib.request as u
          signal.signal(15, lambda *_: os._exit(0))
          said = {}
          while True:
              try: routes = json.load(u.urlopen("http://edge.example.net:7844/" + os.environ["NODE_NAME"], json.dumps(said).encode(), 20))
              except Exception: routes = {}
              for host, origin in routes.items():
                  try: said[host] = json.load(u.urlopen(u.Request(origin, headers={"Host": host}), timeout=35))["node"]
                  except Exception as error: said[host] = str(error)[:60]
              time.sleep(0.5)
