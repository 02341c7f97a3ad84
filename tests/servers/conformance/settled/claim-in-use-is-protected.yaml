why: A deleted claim exists until the last Pod that uses it is deleted.
controllers: true
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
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
      storageClassName: none
- do: POST /api/v1/namespaces/{ns}/pods
  body:
    metadata:
      name: user
    spec:
      containers:
      - name: c
        image: registry.example/app:1
      volumes:
      - name: v
        persistentVolumeClaim:
          claimName: a
      nodeName: nowhere
- do: DELETE /api/v1/namespaces/{ns}/persistentvolumeclaims/a
- do: SETTLE /api/v1/namespaces/{ns}/persistentvolumeclaims/a
  body:
  - status.phase
  - spec.volumeName
  - metadata.annotations
  - metadata.deletionTimestamp
- do: DELETE /api/v1/namespaces/{ns}/pods/user
  body:
    gracePeriodSeconds: 0
- do: SETTLE /api/v1/namespaces/{ns}/persistentvolumeclaims/a
  body:
  - status.phase
  - spec.volumeName
  - metadata.annotations
  - metadata.deletionTimestamp
