why: A quota of 0 Pods exists before the Deployment is created.
controllers: true
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: POST /api/v1/namespaces/{ns}/resourcequotas
  body:
    metadata:
      name: pm-fence
    spec:
      hard:
        pods: '0'
- do: SETTLE /api/v1/namespaces/{ns}/resourcequotas/pm-fence
  body:
  - status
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
  - metadata.name
- do: SETTLE /apis/apps/v1/namespaces/{ns}/replicasets
  body:
  - spec.replicas
  - status.replicas
