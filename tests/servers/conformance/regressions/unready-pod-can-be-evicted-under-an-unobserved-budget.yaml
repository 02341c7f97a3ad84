why: The controller has not seen the change of the budget yet, but enough other Pods are healthy.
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
        status: 'False'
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
      disruptionsAllowed: 0
  content: application/merge-patch+json
- do: PATCH /apis/policy/v1/namespaces/{ns}/poddisruptionbudgets/a
  body:
    spec:
      minAvailable: 2
  content: application/merge-patch+json
- do: POST /api/v1/namespaces/{ns}/pods/a/eviction
  body:
    apiVersion: policy/v1
    kind: Eviction
    metadata:
      name: a
