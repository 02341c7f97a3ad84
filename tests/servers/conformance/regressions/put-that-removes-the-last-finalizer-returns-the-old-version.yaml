why: The object is deleted, so the response contains the version that the PUT replaced.
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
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
- do: DELETE /api/v1/namespaces/{ns}/persistentvolumeclaims/a
- do: PUT /api/v1/namespaces/{ns}/persistentvolumeclaims/a
  body: *id001
