why: The controller counts Pods that are running and ready. The last one cannot be evicted.
controllers: true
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
- do: POST /api/v1/namespaces/{ns}/pods
  body:
    metadata:
      name: b
      labels:
        run: '{ns}'
    spec:
      containers:
      - name: c
        image: registry.example/app:1
- do: PATCH /api/v1/namespaces/{ns}/pods/a/status
  body:
    status:
      phase: Running
      conditions:
      - type: Ready
        status: 'True'
  content: application/merge-patch+json
- do: PATCH /api/v1/namespaces/{ns}/pods/b/status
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
- do: SETTLE /apis/policy/v1/namespaces/{ns}/poddisruptionbudgets/a
  body:
  - status.currentHealthy
  - status.desiredHealthy
  - status.disruptionsAllowed
  - status.expectedPods
  - status.observedGeneration
- do: POST /api/v1/namespaces/{ns}/pods/a/eviction
  body:
    apiVersion: policy/v1
    kind: Eviction
    metadata:
      name: a
- do: SETTLE /apis/policy/v1/namespaces/{ns}/poddisruptionbudgets/a
  body:
  - status.currentHealthy
  - status.disruptionsAllowed
  - status.expectedPods
- do: POST /api/v1/namespaces/{ns}/pods/b/eviction
  body:
    apiVersion: policy/v1
    kind: Eviction
    metadata:
      name: b
