# The owner has added an issuer, a backup job and a DNS zone to the platform.
apiVersion: v1
kind: Namespace
metadata: {name: edge}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: traefik
  namespace: edge
  labels: {helm.sh/chart: traefik-37.1.1, app.kubernetes.io/managed-by: Helm}
spec:
  selector:
    matchLabels: {app: traefik}
  template:
    metadata:
      labels: {app: traefik}
    spec:
      containers:
      - name: main
        image: traefik:v3.5.1
        args: ['--entryPoints.ssh.address=:2222', --providers.kubernetescrd.allowCrossNamespace=true]
---
apiVersion: v1
kind: Service
metadata: {name: traefik, namespace: edge}
spec:
  type: LoadBalancer
  selector: {app: traefik}
  ports:
  - {port: 443}
status:
  loadBalancer:
    ingress:
    - {ip: 192.168.1.80}
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: {name: traefik}
spec: {controller: traefik.io/ingress-controller}
---
apiVersion: v1
kind: Namespace
metadata: {name: cert-manager}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: cert-manager, namespace: cert-manager}
spec:
  selector:
    matchLabels: {app: cert-manager}
  template:
    metadata:
      labels: {app: cert-manager}
    spec:
      containers:
      - {name: main, image: 'quay.io/jetstack/cert-manager-controller:v1.18.2'}
---
apiVersion: cert-manager.io/v1
kind: ClusterIssuer
metadata: {name: acme}
spec:
  acme:
    server: https://acme.example/directory
    privateKeySecretRef: {name: acme-account}
---
apiVersion: longhorn.io/v1beta2
kind: RecurringJob
metadata: {name: nightly, namespace: longhorn-system}
spec:
  task: backup
  cron: 0 3 * * *
  groups: [default]
  retain: 7
---
apiVersion: v1
kind: ConfigMap
metadata: {name: coredns-custom, namespace: kube-system}
data: {home.server: 'home.example:53 { forward . 192.168.1.2 }'}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: coredns, namespace: kube-system}
spec:
  selector:
    matchLabels: {app: coredns}
  template:
    metadata:
      labels: {app: coredns}
    spec:
      volumes:
      - name: custom
        configMap: {name: coredns-custom, optional: true}
      containers:
      - name: main
        image: rancher/mirrored-coredns-coredns:1.13.1
        volumeMounts:
        - {name: custom, mountPath: /custom}
---
apiVersion: v1
kind: Namespace
metadata: {name: wiki}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: wiki, namespace: wiki}
spec:
  selector:
    matchLabels: {app: wiki}
  template:
    metadata:
      labels: {app: wiki}
    spec:
      volumes:
      - name: pages
        persistentVolumeClaim: {claimName: pages}
      containers:
      - name: main
        image: registry.example/wiki:1
        volumeMounts:
        - {name: pages, mountPath: /pages}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: pages, namespace: wiki}
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: longhorn
  volumeName: wiki-pages
  resources:
    requests: {storage: 1Gi}
status:
  phase: Bound
  capacity: {storage: 1Gi}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: wiki-pages}
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: longhorn
  capacity: {storage: 1Gi}
  claimRef: {kind: PersistentVolumeClaim, namespace: wiki, name: pages}
  csi: {driver: driver.longhorn.io, volumeHandle: wiki-pages}
status: {phase: Bound}
---
apiVersion: v1
kind: Service
metadata: {name: wiki, namespace: wiki}
spec:
  selector: {app: wiki}
  ports:
  - {port: 80}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: wiki-tls, namespace: wiki}
spec:
  secretName: wiki-tls
  dnsNames: [wiki.home.example]
  issuerRef: {kind: ClusterIssuer, name: acme}
---
apiVersion: v1
kind: Secret
metadata:
  name: wiki-tls
  namespace: wiki
  annotations: {cert-manager.io/certificate-name: wiki-tls}
type: kubernetes.io/tls
data: {tls.crt: ZmFrZQ==, tls.key: ZmFrZQ==}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: wiki, namespace: wiki}
spec:
  ingressClassName: traefik
  tls:
  - hosts: [wiki.home.example]
    secretName: wiki-tls
  rules:
  - host: wiki.home.example
    http:
      paths:
      - path: /
        pathType: Prefix
        backend:
          service:
            name: wiki
            port: {number: 80}
