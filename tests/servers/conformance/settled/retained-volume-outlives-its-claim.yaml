why: A Released volume keeps its claimRef. Without the UID, it is Available again for a claim of that name.
controllers: true
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: POST /api/v1/persistentvolumes
  body:
    metadata:
      name: '{ns}-a'
    spec:
      capacity:
        storage: 1Gi
      accessModes:
      - ReadWriteOnce
      storageClassName: none
      csi:
        driver: rbd.csi.ceph.com
        volumeHandle: x
      claimRef:
        apiVersion: v1
        kind: PersistentVolumeClaim
        namespace: '{ns}'
        name: a
- do: SETTLE /api/v1/persistentvolumes/{ns}-a
  body:
  - status.phase
  - spec.claimRef.name
  - spec.claimRef.namespace
  - metadata.annotations
  - metadata.deletionTimestamp
- do: POST /api/v1/namespaces/{ns}/persistentvolumeclaims
  body:
    metadata:
      name: a
    spec: &id001
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 1Gi
      storageClassName: none
      volumeName: '{ns}-a'
- do: SETTLE /api/v1/namespaces/{ns}/persistentvolumeclaims/a
  body:
  - status.phase
  - spec.volumeName
  - metadata.annotations
  - metadata.deletionTimestamp
- do: DELETE /api/v1/namespaces/{ns}/persistentvolumeclaims/a
- do: SETTLE /api/v1/namespaces/{ns}/persistentvolumeclaims/a
  body:
  - status.phase
  - spec.volumeName
  - metadata.annotations
  - metadata.deletionTimestamp
- do: SETTLE /api/v1/persistentvolumes/{ns}-a
  body:
  - status.phase
  - spec.claimRef.name
  - spec.claimRef.namespace
  - metadata.annotations
  - metadata.deletionTimestamp
- do: PATCH /api/v1/persistentvolumes/{ns}-a
  body:
    spec:
      claimRef:
        uid: null
        resourceVersion: null
  content: application/merge-patch+json
- do: SETTLE /api/v1/persistentvolumes/{ns}-a
  body:
  - status.phase
  - spec.claimRef.name
  - spec.claimRef.namespace
  - metadata.annotations
  - metadata.deletionTimestamp
- do: POST /api/v1/namespaces/{ns}/persistentvolumeclaims
  body:
    metadata:
      name: b
    spec: *id001
- do: SETTLE /api/v1/namespaces/{ns}/persistentvolumeclaims/b
  body:
  - status.phase
