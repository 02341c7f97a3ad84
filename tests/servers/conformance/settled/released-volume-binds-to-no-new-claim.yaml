why: A new claim with the same name has another UID.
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
  body: &id001
    metadata:
      name: a
    spec:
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
- do: SETTLE /api/v1/persistentvolumes/{ns}-a
  body:
  - status.phase
  - spec.claimRef.name
  - spec.claimRef.namespace
  - metadata.annotations
  - metadata.deletionTimestamp
- do: POST /api/v1/namespaces/{ns}/persistentvolumeclaims
  body: *id001
- do: SETTLE /api/v1/namespaces/{ns}/persistentvolumeclaims/a
  body:
  - status.phase
- do: SETTLE /api/v1/persistentvolumes/{ns}-a
  body:
  - status.phase
