why: Without a version, the status is 422.
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: POST /apis/coordination.k8s.io/v1/namespaces/{ns}/leases
  body: &id001
    metadata:
      name: a
    spec:
      holderIdentity: one
      leaseDurationSeconds: 15
- do: PUT /apis/coordination.k8s.io/v1/namespaces/{ns}/leases/a
  body: *id001
