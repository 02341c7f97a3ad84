why: A duration of 0 or less results in status 422.
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: POST /apis/coordination.k8s.io/v1/namespaces/{ns}/leases
  body:
    metadata:
      name: a
    spec:
      leaseDurationSeconds: 0
- do: POST /apis/coordination.k8s.io/v1/namespaces/{ns}/leases
  body:
    metadata:
      name: a
    spec:
      holderIdentity: one
      leaseDurationSeconds: 15
- do: PATCH /apis/coordination.k8s.io/v1/namespaces/{ns}/leases/a
  body:
    spec:
      leaseDurationSeconds: -1
  content: application/merge-patch+json
