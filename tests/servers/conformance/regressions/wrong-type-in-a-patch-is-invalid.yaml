why: The status is 422 for a PATCH, and 400 for a POST.
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: POST /apis/apps/v1/namespaces/{ns}/deployments
  body:
    metadata:
      name: a
    spec:
      selector:
        matchLabels:
          app: a
      template:
        metadata:
          labels:
            app: a
        spec:
          containers:
          - name: c
            image: registry.example/app:1
      replicas: 0
- do: PATCH /apis/apps/v1/namespaces/{ns}/deployments/a
  body:
    spec:
      replicas: x
  content: application/merge-patch+json
- do: POST /apis/apps/v1/namespaces/{ns}/deployments
  body:
    metadata:
      name: b
    spec:
      selector:
        matchLabels:
          app: b
      template:
        metadata:
          labels:
            app: b
        spec:
          containers:
          - name: c
            image: registry.example/app:1
      replicas: x
