why: The claim is deleted although the Pod names it.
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
- do: DELETE /api/v1/namespaces/{ns}/persistentvolumeclaims/a
- do: SETTLE /api/v1/namespaces/{ns}/persistentvolumeclaims/a
  body:
  - status.phase
  - spec.volumeName
  - metadata.annotations
  - metadata.deletionTimestamp
