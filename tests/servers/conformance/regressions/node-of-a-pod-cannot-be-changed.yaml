why: Only the binding by the scheduler sets it. A PUT has to contain it.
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
- do: PATCH /api/v1/namespaces/{ns}/pods/a
  body:
    spec:
      nodeName: other
  content: application/merge-patch+json
- do: PUT /api/v1/namespaces/{ns}/pods/a
  body:
    metadata:
      name: a
      labels:
        run: '{ns}'
    spec:
      containers:
      - name: c
        image: registry.example/app:1
