why: The target port is 0 as well.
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
      - port: 0
