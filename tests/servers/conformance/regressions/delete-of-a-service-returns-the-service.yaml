why: The response is not a Status.
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: POST /api/v1/namespaces/{ns}/services
  body:
    metadata:
      name: a
    spec:
      ports:
      - port: 80
- do: DELETE /api/v1/namespaces/{ns}/services/a
