why: An empty hard field is removed.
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
- do: PATCH /api/v1/namespaces/{ns}/resourcequotas/a
  body:
    spec:
      hard:
        pods: null
  content: application/merge-patch+json
