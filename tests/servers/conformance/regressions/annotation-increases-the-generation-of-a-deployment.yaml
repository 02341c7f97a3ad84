why: A client that waits for observedGeneration also waits for this change.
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
    metadata:
      annotations:
        n: p
  content: application/merge-patch+json
- do: PATCH /apis/apps/v1/namespaces/{ns}/deployments/a
  body:
    metadata:
      labels:
        n: p
  content: application/merge-patch+json
