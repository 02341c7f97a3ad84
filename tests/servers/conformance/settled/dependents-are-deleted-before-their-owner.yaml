why: With the policy Foreground, the owner has a deletion timestamp until its dependents are deleted.
controllers: true
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: POST /api/v1/namespaces/{ns}/configmaps
  body:
    metadata:
      name: a
    data:
      k: '1'
- do: POST /api/v1/namespaces/{ns}/configmaps
  body:
    metadata:
      name: child
      ownerReferences:
      - apiVersion: v1
        kind: ConfigMap
        name: a
        uid: <uid configmaps/a 0>
- do: DELETE /api/v1/namespaces/{ns}/configmaps/a
  body:
    propagationPolicy: Foreground
- do: SETTLE /api/v1/namespaces/{ns}/configmaps/child
  body:
  - metadata.name
- do: SETTLE /api/v1/namespaces/{ns}/configmaps/a
  body:
  - metadata.name
