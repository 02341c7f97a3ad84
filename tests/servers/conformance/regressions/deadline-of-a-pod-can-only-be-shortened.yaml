why: Removing it results in status 422.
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
- do: PATCH /api/v1/namespaces/{ns}/pods/a
  body:
    spec:
      activeDeadlineSeconds: 5
  content: application/merge-patch+json
- do: PATCH /api/v1/namespaces/{ns}/pods/a
  body:
    spec:
      activeDeadlineSeconds: null
  content: application/merge-patch+json
