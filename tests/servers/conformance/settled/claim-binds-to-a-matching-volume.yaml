why: Neither the claim nor the volume contains the name of the other.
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
      storageClassName: of-{ns}
      csi:
        driver: rbd.csi.ceph.com
        volumeHandle: x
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
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 1Gi
      storageClassName: of-{ns}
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
