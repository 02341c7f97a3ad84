why: A PUT creates a Service, as it does for a Lease.
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: PUT /api/v1/namespaces/{ns}/services/a
  body:
    metadata:
      name: a
    spec:
      ports:
      - port: 80
