why: It is empty for a Deployment and for a quota. For a StatefulSet and a disruption budget, it contains zeros.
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
- do: POST /apis/policy/v1/namespaces/{ns}/poddisruptionbudgets
  body:
    metadata:
      name: a
    spec:
      minAvailable: 1
      selector:
        matchLabels:
          run: '{ns}'
- do: POST /api/v1/namespaces/{ns}/resourcequotas
  body:
    metadata:
      name: a
    spec:
      hard:
        pods: '1'
