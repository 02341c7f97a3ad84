why: The name of the Pod ends with its number.
controllers: true
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: POST /apis/apps/v1/namespaces/{ns}/statefulsets
  body:
    metadata:
      name: a
    spec:
      serviceName: a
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
      replicas: 1
- do: SETTLE /api/v1/namespaces/{ns}/pods
  body:
  - metadata.name
  - status.phase
- do: SETTLE /apis/apps/v1/namespaces/{ns}/statefulsets/a
  body:
  - status.replicas
  - status.observedGeneration
- do: PATCH /apis/apps/v1/namespaces/{ns}/statefulsets/a/scale
  body:
    spec:
      replicas: 0
  content: application/merge-patch+json
- do: SETTLE /api/v1/namespaces/{ns}/pods
  body:
  - metadata.name
