# A bot without a volume has one replica and the strategy Recreate, because its server allows one poller for each token. The app `chat` stands for that
# server, and notes if two Pods poll in turns.
apiVersion: v1
kind: Namespace
metadata: {name: chat}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: chat, namespace: chat}
spec:
  selector:
    matchLabels: {app: chat}
  template:
    metadata:
      labels: {app: chat}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: web
        image: ghcr.io/home/web:1
        command:
        - python3
        - -c
        - |
          import http.server, json, time
          seen, overlaps = [], set()
          class Hub(http.server.BaseHTTPRequestHandler):
              def do_GET(self):
                  if self.path.startswith("/poll/"):
                      if seen and self.path != seen[-1] and self.path in seen[-4:]:  # two callers take turns
                          overlaps.add(self.path)
                      seen.append(self.path)
                  body = json.dumps({"overlap": "yes" if overlaps else "no", "polled": "yes" if seen else "no"}).encode()
                  self.send_response(200), self.send_header("Content-Length", len(body)), self.end_headers(), self.wfile.write(body)
          http.server.ThreadingHTTPServer(("", 8080), Hub).serve_forever()
        env:
        - name: NODE_NAME
          valueFrom:
            fieldRef: {fieldPath: spec.nodeName}
        readinessProbe:
          httpGet: {path: /healthz, port: 8080}
          periodSeconds: 3
          timeoutSeconds: 5
---
apiVersion: v1
kind: Service
metadata: {name: chat, namespace: chat}
spec:
  selector: {app: chat}
  ports:
  - {name: main, port: 80, targetPort: 8080}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: chat, namespace: chat}
spec:
  rules:
  - host: chat.home.arpa
    http:
      paths:
      - path: /
        pathType: Prefix
        backend:
          service:
            name: chat
            port: {number: 80}
---
apiVersion: v1
kind: Namespace
metadata: {name: bot}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: bot, namespace: bot}
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {app: bot}
  template:
    metadata:
      labels: {app: bot}
    spec:
      containers:
      - name: web
        image: ghcr.io/home/web:1
        command:
        - bash
        - -ec
        - |
          poll="GET /poll/$HOSTNAME HTTP/1.0\r\nHost: chat.home.arpa\r\n\r\n"
          while sleep 0.5; do (exec 3<>/dev/tcp/chat.home.arpa/80; printf "$poll" >&3; read -t 2 <&3) || :; done &
          exec /app/web.py
        env:
        - name: NODE_NAME
          valueFrom:
            fieldRef: {fieldPath: spec.nodeName}
        readinessProbe:
          httpGet: {path: /healthz, port: 8080}
          periodSeconds: 3
          timeoutSeconds: 5
---
apiVersion: v1
kind: Service
metadata: {name: bot, namespace: bot}
spec:
  selector: {app: bot}
  ports:
  - {name: main, port: 80, targetPort: 8080}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: bot, namespace: bot}
spec:
  rules:
  - host: bot.home.arpa
    http:
      paths:
      - path: /
        pathType: Prefix
        backend:
          service:
            name: bot
            port: {number: 80}
