why: A PATCH of spec.finalizers changes nothing.
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: PATCH /api/v1/namespaces/{ns}
  body:
    spec:
      finalizers: []
  content: application/merge-patch+json
