why: It works as for an annotation of a Deployment.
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
    metadata:
      labels:
        n: p
  content: application/merge-patch+json
- do: PATCH /apis/discovery.k8s.io/v1/namespaces/{ns}/endpointslices/a
  body:
    metadata:
      annotations:
        n: p
  content: application/merge-patch+json
