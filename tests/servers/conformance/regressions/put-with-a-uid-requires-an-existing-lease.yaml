why: Otherwise the status is 409.
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: PUT /apis/coordination.k8s.io/v1/namespaces/{ns}/leases/a
  body:
    metadata:
      name: a
      uid: 00000000-0000-4000-8000-000000000001
    spec:
      holderIdentity: one
      leaseDurationSeconds: 15
