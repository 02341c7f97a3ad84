why: A quota of 1000000 is returned as 1M. migrate compared the text, and would have waited forever.
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: POST /api/v1/namespaces/{ns}/resourcequotas
  body:
    metadata:
      name: pm-fence
    spec:
      hard:
        pods: '0'
- do: PATCH /api/v1/namespaces/{ns}/resourcequotas/pm-fence
  body:
    spec:
      hard:
        pods: '1000000'
  content: application/merge-patch+json
- do: PATCH /api/v1/namespaces/{ns}/resourcequotas/pm-fence
  body:
    spec:
      hard:
        pods: 1M
  content: application/merge-patch+json
