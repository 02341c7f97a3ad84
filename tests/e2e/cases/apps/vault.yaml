# One server with the settings that HashiCorp's chart has by default, and an Ingress. Only the probe has more time, for a busy computer.
apiVersion: v1
kind: Namespace
metadata: {name: vault}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: vault, namespace: vault}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: vault-server-binding}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: 'system:auth-delegator'}
subjects: [{kind: ServiceAccount, name: vault, namespace: vault}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: vault-config, namespace: vault}
data:
  server.hcl: |
    ui = true
    disable_mlock = true
    listener "tcp" {
      address = "[::]:8200"
      tls_disable = 1
    }
    storage "file" {
      path = "/vault/data"
    }
    #seal "gcpckms" {
    #  project = "example"
    #}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: vault, namespace: vault}
spec:
  serviceName: vault-internal
  replicas: 1
  podManagementPolicy: Parallel
  updateStrategy: {type: OnDelete}
  selector: {matchLabels: {app: vault}}
  template:
    metadata: {labels: {app: vault}}
    spec:
      serviceAccountName: vault
      terminationGracePeriodSeconds: 10
      securityContext: {runAsNonRoot: true, runAsUser: 100, runAsGroup: 1000, fsGroup: 1000}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - {labelSelector: {matchLabels: {app: vault}}, topologyKey: kubernetes.io/hostname}
      containers:
      - name: vault
        image: hashicorp/vault:2.0.1
        command: [/bin/sh, -ec]
        args:
        - |
          cp /vault/config/server.hcl /tmp/server.hcl
          vault server -config=/tmp/server.hcl
        env:
        - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
        - {name: VAULT_ADDR, value: 'http://127.0.0.1:8200'}
        - {name: VAULT_API_ADDR, value: 'http://$(POD_IP):8200'}
        - {name: HOME, value: /home/vault}
        ports: [{name: http, containerPort: 8200}, {name: https-internal, containerPort: 8201}]
        readinessProbe:
          exec: {command: [/bin/sh, -ec, vault status -tls-skip-verify]}
          initialDelaySeconds: 5
          periodSeconds: 5
          failureThreshold: 2
          timeoutSeconds: 20
        lifecycle: {preStop: {exec: {command: [/bin/sh, -c, 'sleep 5 && kill -SIGTERM $(pidof vault)']}}}
        volumeMounts:
        - {name: data, mountPath: /vault/data}
        - {name: config, mountPath: /vault/config}
        - {name: home, mountPath: /home/vault}
      volumes: [{name: config, configMap: {name: vault-config}}, {name: home, emptyDir: {}}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
---
apiVersion: v1
kind: Service
metadata: {name: vault-internal, namespace: vault}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: vault}
  ports: [{name: http, port: 8200}, {name: https-internal, port: 8201}]
---
apiVersion: v1
kind: Service
metadata: {name: vault, namespace: vault}
spec:
  publishNotReadyAddresses: true
  selector: {app: vault}
  ports: [{name: http, port: 8200}, {name: https-internal, port: 8201}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: vault, namespace: vault}
spec:
  rules:
  - host: vault.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: vault, port: {number: 8200}}}}]}
