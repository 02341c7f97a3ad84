why: The server sets persistentVolumeClaimRetentionPolicy and the partition of the update strategy.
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
