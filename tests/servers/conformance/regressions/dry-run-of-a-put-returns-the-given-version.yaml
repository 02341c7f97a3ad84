why: This applies if the PUT would create the object.
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: PUT /apis/coordination.k8s.io/v1/namespaces/{ns}/leases/a?dryRun=All
  body:
    metadata:
      name: a
      resourceVersion: '5'
    spec:
      holderIdentity: one
      leaseDurationSeconds: 15
