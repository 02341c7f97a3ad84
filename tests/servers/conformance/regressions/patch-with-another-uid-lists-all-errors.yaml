why: The errors of the body are listed together with that of the UID.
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
          run: '{ns}'
- do: PATCH /apis/policy/v1/namespaces/{ns}/poddisruptionbudgets/a
  body:
    metadata:
      uid: 00000000-0000-4000-8000-000000000001
    spec:
      maxUnavailable: 1
  content: application/merge-patch+json
