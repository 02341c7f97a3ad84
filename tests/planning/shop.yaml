# Two apps in one namespace: a shop with a database, a job and a workload that is off, and a DaemonSet that calls the shop.
# A third app, a Helm release, has the same names in two namespaces.
- apiVersion: v1
  kind: ConfigMap
  metadata: {name: shop, namespace: default, annotations: {note: hunter2}}
  data: {database: "postgres://shop:hunter2@shop-db:5432/shop"}
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: shop, namespace: default, labels: &shop {app.kubernetes.io/instance: shop}}
  spec:
    replicas: 2
    selector: {matchLabels: {app: shop}}
    template:
      metadata: {labels: {app: shop}}
      spec:
        containers:
        - name: web
          image: registry.example/shop:1
          args: [--password=hunter2]
          env: [{name: PASSWORD, value: hunter2}]
          envFrom: [{configMapRef: {name: shop}}]
          ports: [{name: metrics, containerPort: 9090}]
          volumeMounts: [{name: uploads, mountPath: /uploads}]
        volumes: [{name: uploads, persistentVolumeClaim: {claimName: uploads}}]
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata: {name: uploads, namespace: default}
  spec: &claim {accessModes: [ReadWriteOnce], storageClassName: local-path, resources: {requests: {storage: 100Mi}}}
- apiVersion: apps/v1
  kind: StatefulSet
  metadata: {name: shop-db, namespace: default, labels: *shop}
  spec:
    replicas: 1
    serviceName: shop-db
    selector: {matchLabels: {app: shop-db}}
    template:
      metadata: {labels: {app: shop-db}}
      spec: {containers: [{name: postgres, image: "postgres:17", volumeMounts: [{name: data, mountPath: /var/lib/postgresql/data}]}]}
    volumeClaimTemplates: [{metadata: {name: data}, spec: *claim}]
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: shop-console, namespace: default, labels: *shop}
  spec:
    replicas: 0
    selector: {matchLabels: {app: shop-console}}
    template: {metadata: {labels: {app: shop-console}}, spec: {containers: [{name: web, image: registry.example/shop:1}]}}
- apiVersion: batch/v1
  kind: CronJob
  metadata: {name: shop-mail, namespace: default, labels: *shop}
  spec:
    schedule: 0 3 * * *
    jobTemplate:
      spec:
        template: {metadata: {labels: {app: shop-mail}}, spec: {restartPolicy: Never, containers: [{name: mail, image: registry.example/shop:1}]}}
- {apiVersion: v1, kind: Service, metadata: {name: shop, namespace: default}, spec: {selector: {app: shop}, ports: [{port: 80, targetPort: 8080}]}}
- {apiVersion: v1, kind: Service, metadata: {name: shop-db, namespace: default}, spec: {clusterIP: None, selector: {app: shop-db}, ports: [{port: 5432}]}}
- apiVersion: networking.k8s.io/v1
  kind: Ingress
  metadata: {name: shop, namespace: default}
  spec:
    ingressClassName: traefik
    rules: [{host: shop.home.arpa, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: shop, port: {number: 80}}}}]}}]
- apiVersion: apps/v1
  kind: DaemonSet
  metadata: {name: relay, namespace: default, labels: {app.kubernetes.io/instance: relay}}
  spec:
    selector: {matchLabels: {app: relay}}
    template:
      metadata: {labels: {app: relay}}
      spec: {containers: [{name: relay, image: registry.example/relay:1, env: [{name: TO, value: "http://shop:80/"}]}]}
- {apiVersion: v1, kind: Namespace, metadata: {name: pair}}
- {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: pair}, spec: *claim}
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: node, namespace: pair, annotations: &pair {meta.helm.sh/release-name: pair, meta.helm.sh/release-namespace: pair}}
  spec: &node
    replicas: 1
    selector: {matchLabels: {app: node}}
    template:
      metadata: {labels: {app: node}}
      spec:
        containers: [{name: web, image: registry.example/pair:1, volumeMounts: [{name: data, mountPath: /data}]}]
        volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
- {apiVersion: v1, kind: Service, metadata: {name: node, namespace: pair}, spec: {selector: {app: node}, ports: [{port: 80}]}}
- apiVersion: networking.k8s.io/v1
  kind: Ingress
  metadata: {name: node, namespace: pair}
  spec:
    ingressClassName: traefik
    rules: [{host: pair.home.arpa, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: node, port: {number: 80}}}}]}}]
- {apiVersion: v1, kind: Namespace, metadata: {name: pair-west}}
- {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: pair-west}, spec: *claim}
- {apiVersion: apps/v1, kind: Deployment, metadata: {name: node, namespace: pair-west, annotations: *pair}, spec: *node}
- {apiVersion: v1, kind: Service, metadata: {name: node, namespace: pair-west}, spec: {selector: {app: node}, ports: [{port: 80}]}}
- apiVersion: networking.k8s.io/v1
  kind: Ingress
  metadata: {name: west, namespace: pair-west}
  spec:
    ingressClassName: traefik
    rules: [{host: pair-west.home.arpa, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: node, port: {number: 80}}}}]}}]
