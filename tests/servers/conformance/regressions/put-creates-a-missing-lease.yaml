why: The PUT can contain any version.
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: PUT /apis/coordination.k8s.io/v1/namespaces/{ns}/leases/a
  body:
    metadata:
      name: a
    spec:
      holderIdentity: one
      leaseDurationSeconds: 15
- do: PUT /apis/coordination.k8s.io/v1/namespaces/{ns}/leases/b
  body:
    metadata:
      name: b
      resourceVersion: '5'
    spec:
      holderIdentity: one
      leaseDurationSeconds: 15
