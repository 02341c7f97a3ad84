why: This applies to a terminating Pod that has ended, if the second DELETE contains no grace period.
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: POST /api/v1/namespaces/{ns}/pods
  body:
    metadata:
      name: a
      labels:
        run: '{ns}'
    spec:
      containers:
      - name: c
        image: registry.example/app:1
      nodeName: nowhere
- do: DELETE /api/v1/namespaces/{ns}/pods/a
- do: PATCH /api/v1/namespaces/{ns}/pods/a/status
  body:
    status:
      phase: Succeeded
  content: application/merge-patch+json
- do: DELETE /api/v1/namespaces/{ns}/pods/a
- do: GET /api/v1/namespaces/{ns}/pods/a
