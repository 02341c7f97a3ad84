why: A Service that becomes an ExternalName loses its address, and cannot get a new one.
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
- do: PATCH /api/v1/namespaces/{ns}/services/a
  body:
    spec:
      type: ExternalName
      externalName: x.example
  content: application/merge-patch+json
- do: PATCH /api/v1/namespaces/{ns}/services/a
  body:
    spec:
      clusterIP: 10.43.250.250
  content: application/merge-patch+json
