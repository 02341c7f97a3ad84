# The objects of a Longhorn volume with two replicas. The test gives the Pod its owner, and does what Longhorn's controllers would do.
apiVersion: v1
kind: Namespace
metadata: {name: longhorn-system}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: longhorn-service-account, namespace: longhorn-system}
---
apiVersion: longhorn.io/v1beta2
kind: InstanceManager
metadata: {name: instance-manager-barn, namespace: longhorn-system}
spec: {nodeID: barn, type: aio}
---
apiVersion: v1
kind: Pod
metadata:
  name: instance-manager-barn
  namespace: longhorn-system
  labels: {longhorn.io/component: instance-manager, longhorn.io/node: barn}
spec:
  nodeName: barn
  restartPolicy: Never
  serviceAccountName: longhorn-service-account
  containers: [{name: instance-manager, image: "registry.example/longhornio/longhorn-instance-manager:v1.10.2"}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: instance-manager-barn, namespace: longhorn-system}
spec: {minAvailable: 1, selector: {matchLabels: {longhorn.io/component: instance-manager, longhorn.io/node: barn}}}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: archive}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  claimRef: {namespace: spread, name: archive}
  csi: {driver: driver.longhorn.io, volumeHandle: archive}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: archive, namespace: spread}
spec: {accessModes: [ReadWriteOnce], storageClassName: "", volumeName: archive, resources: {requests: {storage: 1Gi}}}
---
# It makes the claim part of the app, although no node could mount it.
apiVersion: batch/v1
kind: CronJob
metadata: {name: spread-archive, namespace: spread}
spec:
  schedule: "@yearly"
  suspend: true
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers: [{name: archive, image: "registry.example/spread:1", volumeMounts: [{name: archive, mountPath: /data}]}]
          volumes: [{name: archive, persistentVolumeClaim: {claimName: archive}}]
---
apiVersion: longhorn.io/v1beta2
kind: Replica
metadata: {name: archive-r-barn, namespace: longhorn-system}
spec: {volumeName: archive, nodeID: barn, active: true, healthyAt: "2026-01-09T08:00:00Z", failedAt: ""}
status: {currentState: stopped}
---
apiVersion: longhorn.io/v1beta2
kind: Replica
metadata: {name: archive-r-hall, namespace: longhorn-system}
spec: {volumeName: archive, nodeID: hall, active: true, healthyAt: "2026-01-09T08:00:00Z", failedAt: ""}
status: {currentState: stopped}
