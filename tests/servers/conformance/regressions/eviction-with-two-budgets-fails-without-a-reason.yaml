why: The eviction of a Pod with two disruption budgets returns status 500 without a reason.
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
- do: POST /apis/policy/v1/namespaces/{ns}/poddisruptionbudgets
  body:
    metadata:
      name: b
    spec:
      minAvailable: 1
      selector:
        matchLabels:
          run: '{ns}'
- do: POST /api/v1/namespaces/{ns}/pods/a/eviction
  body:
    apiVersion: policy/v1
    kind: Eviction
    metadata:
      name: a
