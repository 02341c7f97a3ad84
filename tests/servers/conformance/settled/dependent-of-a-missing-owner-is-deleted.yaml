why: The owner did not exist when the object was created.
controllers: true
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: POST /api/v1/namespaces/{ns}/configmaps
  body:
    metadata:
      name: child
      ownerReferences:
      - apiVersion: v1
        kind: ConfigMap
        name: never
        uid: 00000000-0000-4000-8000-000000000001
- do: SETTLE /api/v1/namespaces/{ns}/configmaps/child
  body:
  - metadata.name
