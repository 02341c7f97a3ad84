why: It creates one ReplicaSet with the requested number of Pods. Scaling to 0 deletes them.
controllers: true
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
      replicas: 2
- do: SETTLE /api/v1/namespaces/{ns}/pods
  body:
  - status.phase
  - metadata.labels.app
  - spec.containers
- do: SETTLE /apis/apps/v1/namespaces/{ns}/replicasets
  body:
  - spec.replicas
  - status.replicas
- do: SETTLE /apis/apps/v1/namespaces/{ns}/deployments/a
  body:
  - status.replicas
  - status.updatedReplicas
  - status.unavailableReplicas
  - status.observedGeneration
- do: PATCH /apis/apps/v1/namespaces/{ns}/deployments/a/scale
  body:
    spec:
      replicas: 0
  content: application/merge-patch+json
- do: SETTLE /api/v1/namespaces/{ns}/pods
  body:
  - metadata.name
- do: SETTLE /apis/apps/v1/namespaces/{ns}/deployments/a
  body:
  - status.replicas
  - status.observedGeneration
