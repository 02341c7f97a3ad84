why: An object with a finalizer delays the deletion until the finalizer is removed.
controllers: true
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: POST /api/v1/namespaces/{ns}/configmaps
  body:
    metadata:
      name: held
      finalizers:
      - x.io/f
- do: DELETE /api/v1/namespaces/{ns}
- do: POST /api/v1/namespaces/{ns}/configmaps
  body:
    metadata:
      name: late
- do: SETTLE /api/v1/namespaces/{ns}/configmaps/held
  body:
  - metadata.deletionTimestamp
- do: SETTLE /api/v1/namespaces/{ns}
  body:
  - status.phase
  - metadata.deletionTimestamp
- do: PATCH /api/v1/namespaces/{ns}/configmaps/held
  body:
    metadata:
      finalizers: null
  content: application/merge-patch+json
- do: SETTLE /api/v1/namespaces/{ns}
  body:
  - status.phase
