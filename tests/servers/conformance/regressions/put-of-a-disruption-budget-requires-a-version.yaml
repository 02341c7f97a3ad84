why: Without a version, the status is 422.
steps:
- do: POST /api/v1/namespaces
  body:
    metadata:
      name: '{ns}'
- do: POST /apis/policy/v1/namespaces/{ns}/poddisruptionbudgets
  body: &id001
    metadata:
      name: a
    spec:
      minAvailable: 1
      selector:
        matchLabels:
          run: '{ns}'
- do: PUT /apis/policy/v1/namespaces/{ns}/poddisruptionbudgets/a
  body: *id001
