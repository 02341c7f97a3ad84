why: An object that is deleted at once is returned unchanged.
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: POST /api/v1/namespaces/{ns}/resourcequotas
  body:
    metadata:
      name: a
    spec:
      hard:
        pods: '1'
- do: DELETE /api/v1/namespaces/{ns}/resourcequotas/a?dryRun=All
