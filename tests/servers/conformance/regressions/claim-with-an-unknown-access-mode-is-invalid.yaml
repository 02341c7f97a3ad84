why: The status is 422, even if the name is already taken.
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
      resources: &id001
        requests:
          storage: 1Gi
      storageClassName: none
- do: POST /api/v1/namespaces/{ns}/persistentvolumeclaims
  body:
    metadata:
      name: a
    spec:
      accessModes:
      - Sometimes
      resources: *id001
      storageClassName: none
