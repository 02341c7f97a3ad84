why: The budget then has a condition that no further disruption is allowed.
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
- do: PATCH /api/v1/namespaces/{ns}/pods/a/status
  body:
    status:
      phase: Running
      conditions:
      - type: Ready
        status: 'True'
  content: application/merge-patch+json
- do: POST /apis/policy/v1/namespaces/{ns}/poddisruptionbudgets
  body:
    metadata:
      name: a
    spec:
      minAvailable: 1
      selector:
        matchLabels:
          run: '{ns}'
- do: PATCH /apis/policy/v1/namespaces/{ns}/poddisruptionbudgets/a/status
  body:
    status:
      observedGeneration: 1
      currentHealthy: 2
      desiredHealthy: 1
      expectedPods: 2
      disruptionsAllowed: 1
  content: application/merge-patch+json
- do: POST /api/v1/namespaces/{ns}/pods/a/eviction
  body:
    apiVersion: policy/v1
    kind: Eviction
    metadata:
      name: a
- do: GET /api/v1/namespaces/{ns}/pods/a
- do: GET /apis/policy/v1/namespaces/{ns}/poddisruptionbudgets/a
