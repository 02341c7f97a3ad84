why: With the policy Background, the ReplicaSet is deleted first, and then its Pods.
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
      replicas: 1
- do: SETTLE /api/v1/namespaces/{ns}/pods
  body:
  - status.phase
- do: DELETE /apis/apps/v1/namespaces/{ns}/deployments/a
  body:
    propagationPolicy: Background
- do: SETTLE /apis/apps/v1/namespaces/{ns}/replicasets
  body:
  - metadata.name
- do: SETTLE /api/v1/namespaces/{ns}/pods
  body:
  - metadata.name
