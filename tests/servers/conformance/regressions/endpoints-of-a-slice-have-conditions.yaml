why: The conditions are empty by default. An empty list of ports is removed.
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: POST /apis/discovery.k8s.io/v1/namespaces/{ns}/endpointslices
  body:
    metadata:
      name: a
    addressType: IPv4
    endpoints:
    - addresses:
      - 10.0.0.1
    ports:
    - port: 80
- do: PATCH /apis/discovery.k8s.io/v1/namespaces/{ns}/endpointslices/a
  body:
    ports: []
  content: application/merge-patch+json
