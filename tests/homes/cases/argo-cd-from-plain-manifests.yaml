# Argo CD comes from plain manifests, and has a setting with which it serves HTTP behind the ingress. Load it with `pantry`.
{apiVersion: v1, kind: Namespace, metadata: {name: argocd}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: argocd-cmd-params-cm, namespace: argocd, labels: {app.kubernetes.io/name: argocd-cmd-params-cm, app.kubernetes.io/part-of: argocd}}
data: {server.insecure: "true"}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: argocd-server, namespace: argocd, labels: {app.kubernetes.io/name: argocd-server, app.kubernetes.io/part-of: argocd}}
spec:
  selector: {matchLabels: {app: argocd-server}}
  template:
    metadata: {labels: {app: argocd-server}}
    spec:
      containers:
        - name: main
          image: quay.io/argoproj/argocd:v3.4.3
          env: [{name: ARGOCD_SERVER_INSECURE, valueFrom: {configMapKeyRef: {name: argocd-cmd-params-cm, key: server.insecure, optional: true}}}]
---
apiVersion: v1
kind: Service
metadata: {name: argocd-server, namespace: argocd, labels: {app.kubernetes.io/part-of: argocd}}
spec: {selector: {app: argocd-server}, ports: [{name: http, port: 80}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: traefik, namespace: kube-system}
spec: {selector: {matchLabels: {app: traefik}}, template: {metadata: {labels: {app: traefik}}, spec: {containers: [{name: main, image: 'rancher/mirrored-library-traefik:3.5.1'}]}}}
---
apiVersion: traefik.io/v1alpha1
kind: IngressRoute
metadata: {name: deploys, namespace: argocd}
spec: {entryPoints: [websecure], tls: {}, routes: [{kind: Rule, match: Host(`deploys.home.arpa`), services: [{name: argocd-server, port: 80}]}]}
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: pantry, namespace: argocd}
spec: {project: default, destination: {server: 'https://kubernetes.default.svc', namespace: pantry}, source: {repoURL: 'https://git.example.org/home.git', path: pantry}}
status: {resources: [{group: apps, version: v1, kind: Deployment, namespace: pantry, name: pantry}]}
