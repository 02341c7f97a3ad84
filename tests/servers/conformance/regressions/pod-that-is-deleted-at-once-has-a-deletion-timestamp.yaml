why: The response has a grace period of 0, and a generation that is higher by one.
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
- do: DELETE /api/v1/namespaces/{ns}/pods/a?dryRun=All
- do: DELETE /api/v1/namespaces/{ns}/pods/a
