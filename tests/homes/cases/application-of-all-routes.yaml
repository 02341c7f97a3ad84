# One Application deploys only the routes of an app and of Argo CD.
{apiVersion: v1, kind: Namespace, metadata: {name: argocd}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: notes}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: argocd-server, namespace: argocd}
spec: {selector: {matchLabels: {app: argocd-server}}, template: {metadata: {labels: {app: argocd-server}}, spec: {containers: [{name: main, image: 'quay.io/argoproj/argocd:v3.4.3'}]}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: traefik, namespace: kube-system}
spec: {selector: {matchLabels: {app: traefik}}, template: {metadata: {labels: {app: traefik}}, spec: {containers: [{name: main, image: 'rancher/mirrored-library-traefik:3.5.1'}]}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: notes, namespace: notes, annotations: {argocd.argoproj.io/tracking-id: 'notes:apps/Deployment:notes/notes'}}
spec: {selector: {matchLabels: {app: notes}}, template: {metadata: {labels: {app: notes}}, spec: {containers: [{name: main, image: 'example.org/notes:1'}]}}}
---
apiVersion: v1
kind: Service
metadata: {name: notes, namespace: notes, annotations: {argocd.argoproj.io/tracking-id: 'notes:/Service:notes/notes'}}
spec: {selector: {app: notes}, ports: [{port: 80}]}
---
apiVersion: v1
kind: Service
metadata: {name: argocd-server, namespace: argocd}
spec: {selector: {app: argocd-server}, ports: [{port: 80}]}
---
apiVersion: traefik.io/v1alpha1
kind: IngressRoute
metadata: {name: notes, namespace: notes, annotations: {argocd.argoproj.io/tracking-id: 'doors:traefik.io/IngressRoute:notes/notes'}}
spec: {routes: [{kind: Rule, match: Host(`notes.home.arpa`), services: [{name: notes, port: 80}]}]}
---
apiVersion: traefik.io/v1alpha1
kind: IngressRoute
metadata: {name: deploys, namespace: argocd, annotations: {argocd.argoproj.io/tracking-id: 'doors:traefik.io/IngressRoute:argocd/deploys'}}
spec: {routes: [{kind: Rule, match: Host(`deploys.home.arpa`), services: [{name: argocd-server, port: 80}]}]}
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: notes, namespace: argocd}
spec: {project: default, destination: {server: 'https://kubernetes.default.svc', namespace: notes}, source: {repoURL: 'https://git.example.org/home.git', path: notes}, syncPolicy: {automated: {}}}
status: {resources: [{group: apps, version: v1, kind: Deployment, namespace: notes, name: notes}, {version: v1, kind: Service, namespace: notes, name: notes}]}
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: doors, namespace: argocd}
spec: {project: default, destination: {server: 'https://kubernetes.default.svc', namespace: argocd}, source: {repoURL: 'https://git.example.org/home.git', path: doors}, syncPolicy: {automated: {}}}
status:
  resources:
    - {group: traefik.io, version: v1alpha1, kind: IngressRoute, namespace: notes, name: notes}
    - {group: traefik.io, version: v1alpha1, kind: IngressRoute, namespace: argocd, name: deploys}
