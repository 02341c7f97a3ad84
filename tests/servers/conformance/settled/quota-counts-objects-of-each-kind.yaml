why: A count/ limit applies to one kind, and an object above the limit is rejected. A kind that is not served has a limit, but no count.
controllers: true
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: POST /apis/policy/v1/namespaces/{ns}/poddisruptionbudgets
  body:
    metadata:
      name: a
    spec:
      minAvailable: 1
      selector:
        matchLabels:
          a: b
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
- do: PATCH /api/v1/namespaces/{ns}/resourcequotas/pm-fence
  body:
    spec:
      hard:
        count/deployments.apps: '0'
        count/gizmos.example.org: '0'
        count/poddisruptionbudgets.policy: '0'
        count/resourcequotas: '0'
        count/secrets: '0'
  content: application/merge-patch+json
- do: SETTLE /api/v1/namespaces/{ns}/resourcequotas/pm-fence
  body:
  - status
- do: POST /apis/policy/v1/namespaces/{ns}/poddisruptionbudgets
  body:
    metadata:
      name: b
    spec:
      minAvailable: 1
      selector:
        matchLabels:
          a: b
- do: POST /api/v1/namespaces/{ns}/secrets
  body:
    metadata:
      name: b
- do: DELETE /apis/policy/v1/namespaces/{ns}/poddisruptionbudgets/a
- do: SETTLE /api/v1/namespaces/{ns}/resourcequotas/pm-fence
  body:
  - status
