why: Even an invalid query causes no error.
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
- do: DELETE /api/v1/namespaces/{ns}/configmaps/a?dryRun=true
  body:
    propagationPolicy: Background
- do: GET /api/v1/namespaces/{ns}/configmaps/a
