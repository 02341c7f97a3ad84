# The home's only DNS server, through which the nodes find the registry of its own image.
apiVersion: v1
kind: Namespace
metadata: {name: dns}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: dns, namespace: dns}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 2Gi}}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: dns, namespace: dns}
data:
  home.conf: |
    no-resolv
    server=192.168.1.1
    address=/ads.example/0.0.0.0
    log-queries
    log-facility=/etc/pihole/queries.log
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: dns, namespace: dns}
spec:
  replicas: 1
  selector: {matchLabels: {app: dns}}
  strategy: {type: RollingUpdate}
  template:
    metadata: {labels: {app: dns}}
    spec:
      dnsPolicy: None
      dnsConfig: {nameservers: [127.0.0.1, 192.168.1.1]}
      containers:
      - name: dnsmasq
        image: registry.home.arpa:5000/dnsmasq:latest
        imagePullPolicy: Always
        args: [--conf-file=/etc/dnsmasq.d/home.conf]
        ports: [{name: dns, containerPort: 53}, {name: dns-udp, containerPort: 53, protocol: UDP}]
        readinessProbe: {tcpSocket: {port: dns}}
        volumeMounts: [{name: config, mountPath: /etc/pihole}, {name: custom, mountPath: /etc/dnsmasq.d}]
      volumes: [{name: config, persistentVolumeClaim: {claimName: dns}}, {name: custom, configMap: {name: dns}}]
---
apiVersion: v1
kind: Service
metadata: {name: dns-tcp, namespace: dns}
spec: {type: LoadBalancer, externalTrafficPolicy: Local, selector: {app: dns}, ports: [{name: dns, port: 53, targetPort: dns}]}
---
apiVersion: v1
kind: Service
metadata: {name: dns-udp, namespace: dns}
spec: {type: LoadBalancer, externalTrafficPolicy: Local, selector: {app: dns}, ports: [{name: dns-udp, port: 53, targetPort: dns-udp, protocol: UDP}]}
