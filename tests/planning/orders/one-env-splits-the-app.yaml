# A server, its worker and its database read one ConfigMap.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: apps, namespace: flux-system}
spec:
  path: ./apps
  prune: true
  interval: 10m
  sourceRef: {kind: GitRepository, name: home}
status:
  conditions:
  - {type: Ready, status: 'True'}
  inventory:
    entries:
    - {id: _svc-gallery__Namespace, v: v1}
    - {id: svc-gallery_gallery-env__ConfigMap, v: v1}
    - {id: svc-gallery_gallery-server_apps_Deployment, v: v1}
    - {id: svc-gallery_gallery-worker_apps_Deployment, v: v1}
    - {id: svc-gallery_gallery-db_apps_Deployment, v: v1}
    - {id: svc-gallery_gallery-cache_apps_Deployment, v: v1}
    - {id: svc-gallery_gallery-db__Service, v: v1}
    - {id: svc-gallery_gallery-cache__Service, v: v1}
    - {id: svc-gallery_pictures__PersistentVolumeClaim, v: v1}
    - {id: svc-gallery_rows__PersistentVolumeClaim, v: v1}
    - {id: _other__Namespace, v: v1}
    - {id: other_other_apps_Deployment, v: v1}
---
apiVersion: v1
kind: Namespace
metadata:
  name: svc-gallery
  labels: {kustomize.toolkit.fluxcd.io/name: apps, kustomize.toolkit.fluxcd.io/namespace: flux-system}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: gallery-env
  namespace: svc-gallery
  labels: {kustomize.toolkit.fluxcd.io/name: apps, kustomize.toolkit.fluxcd.io/namespace: flux-system}
data: {DB_HOST: gallery-db, CACHE_HOST: gallery-cache}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: gallery-server
  namespace: svc-gallery
  labels: {kustomize.toolkit.fluxcd.io/name: apps, kustomize.toolkit.fluxcd.io/namespace: flux-system}
spec:
  selector:
    matchLabels: {app: gallery-server}
  template:
    metadata:
      labels: {app: gallery-server}
    spec:
      volumes:
      - name: pictures
        persistentVolumeClaim: {claimName: pictures}
      containers:
      - name: main
        image: registry.example/gallery-server:1
        envFrom:
        - configMapRef: {name: gallery-env}
        volumeMounts:
        - {name: pictures, mountPath: /pictures}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: gallery-worker
  namespace: svc-gallery
  labels: {kustomize.toolkit.fluxcd.io/name: apps, kustomize.toolkit.fluxcd.io/namespace: flux-system}
spec:
  selector:
    matchLabels: {app: gallery-worker}
  template:
    metadata:
      labels: {app: gallery-worker}
    spec:
      containers:
      - name: main
        image: registry.example/gallery-worker:1
        envFrom:
        - configMapRef: {name: gallery-env}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: gallery-db
  namespace: svc-gallery
  labels: {kustomize.toolkit.fluxcd.io/name: apps, kustomize.toolkit.fluxcd.io/namespace: flux-system}
spec:
  selector:
    matchLabels: {app: gallery-db}
  template:
    metadata:
      labels: {app: gallery-db}
    spec:
      volumes:
      - name: rows
        persistentVolumeClaim: {claimName: rows}
      containers:
      - name: main
        image: postgres:17
        envFrom:
        - configMapRef: {name: gallery-env}
        volumeMounts:
        - {name: rows, mountPath: /rows}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: gallery-cache
  namespace: svc-gallery
  labels: {kustomize.toolkit.fluxcd.io/name: apps, kustomize.toolkit.fluxcd.io/namespace: flux-system}
spec:
  selector:
    matchLabels: {app: gallery-cache}
  template:
    metadata:
      labels: {app: gallery-cache}
    spec:
      containers:
      - {name: main, image: 'valkey/valkey:9'}
---
apiVersion: v1
kind: Service
metadata:
  name: gallery-db
  namespace: svc-gallery
  labels: {kustomize.toolkit.fluxcd.io/name: apps, kustomize.toolkit.fluxcd.io/namespace: flux-system}
spec:
  selector: {app: gallery-db}
  ports:
  - {port: 5432}
---
apiVersion: v1
kind: Service
metadata:
  name: gallery-cache
  namespace: svc-gallery
  labels: {kustomize.toolkit.fluxcd.io/name: apps, kustomize.toolkit.fluxcd.io/namespace: flux-system}
spec:
  selector: {app: gallery-cache}
  ports:
  - {port: 6379}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: pictures
  namespace: svc-gallery
  labels: {kustomize.toolkit.fluxcd.io/name: apps, kustomize.toolkit.fluxcd.io/namespace: flux-system}
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: longhorn
  volumeName: svc-gallery-pictures
  resources:
    requests: {storage: 1Gi}
status:
  phase: Bound
  capacity: {storage: 1Gi}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: svc-gallery-pictures}
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: longhorn
  capacity: {storage: 1Gi}
  claimRef: {kind: PersistentVolumeClaim, namespace: svc-gallery, name: pictures}
  csi: {driver: driver.longhorn.io, volumeHandle: svc-gallery-pictures}
status: {phase: Bound}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: rows
  namespace: svc-gallery
  labels: {kustomize.toolkit.fluxcd.io/name: apps, kustomize.toolkit.fluxcd.io/namespace: flux-system}
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: longhorn
  volumeName: svc-gallery-rows
  resources:
    requests: {storage: 1Gi}
status:
  phase: Bound
  capacity: {storage: 1Gi}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: svc-gallery-rows}
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: longhorn
  capacity: {storage: 1Gi}
  claimRef: {kind: PersistentVolumeClaim, namespace: svc-gallery, name: rows}
  csi: {driver: driver.longhorn.io, volumeHandle: svc-gallery-rows}
status: {phase: Bound}
---
apiVersion: v1
kind: Namespace
metadata:
  name: other
  labels: {kustomize.toolkit.fluxcd.io/name: apps, kustomize.toolkit.fluxcd.io/namespace: flux-system}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: other
  namespace: other
  labels: {kustomize.toolkit.fluxcd.io/name: apps, kustomize.toolkit.fluxcd.io/namespace: flux-system}
spec:
  selector:
    matchLabels: {app: other}
  template:
    metadata:
      labels: {app: other}
    spec:
      containers:
      - {name: main, image: 'registry.example/other:1'}
